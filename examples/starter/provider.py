"""Stands in for the payment provider during development. It declines the card "expired"."""
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl

receipts = {}  # by id, so that a retry charges nothing


class Provider(BaseHTTPRequestHandler):
    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if form.get("card") == "expired":
            status, body = 402, "the card was declined"
        else:
            status, body = 200, receipts.setdefault(form["id"], f"receipt-{len(receipts) + 1}")
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())


HTTPServer(("127.0.0.1", 7300), Provider).serve_forever()
