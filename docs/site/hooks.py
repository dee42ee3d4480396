"""MkDocs hooks that build the manual from docs/ and the READMEs beside the code.

The pages are written for GitHub, so these hooks render them as CommonMark, with GitHub's anchors. Linked source files become
part of the site. Every problem is a warning, which fails a strict build.
"""
import html
import logging
import posixpath
import re
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pygments
from markdown.extensions.toc import nest_toc_tokens
from markdown_it import MarkdownIt
from mkdocs.structure.files import File
from mkdocs.structure.toc import get_toc
from mkdocs.utils import copy_file, get_relative_url, write_file
from pygments.formatters import HtmlFormatter
from pygments.lexers import TextLexer, get_lexer_by_name
from pygments.util import ClassNotFound

ROOT = Path(__file__).resolve().parents[2]
DIRECTORIES = (".github", "actors", "docs", "examples", "net", "tests", "wal")
IMAGES = (".png", ".svg")
SOURCE_PAGE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>{path}</title>
<style>body {{ font-family: sans-serif; margin: 2em }} {style}</style>
<p><a href="{home}">Manual</a> / <b>{path}</b></p>
{body}
</html>"""

log = logging.getLogger("mkdocs.hooks")
anchors = {}  # page -> the anchors of its headings
links = []  # (page, link as written, target path, anchor)


def url_of(path):
    """Returns the place of a file or directory in the site. Many web servers hide names that start with a dot."""
    url = re.sub(r"(^|/)\.", r"\1_", path)
    if path in anchors:
        return re.sub(r"README$", "index", url.removesuffix(".md")) + ".html"
    return url if path.endswith(IMAGES) else f"source/{url}.html"


def highlight(code, language):
    try:
        lexer = get_lexer_by_name({"hpp": "cpp", "yml": "yaml"}.get(language, language))
    except ClassNotFound:
        lexer = TextLexer()
    return pygments.highlight(code, lexer, HtmlFormatter(wrapcode=True))


def render_fence(renderer, tokens, index, options, env):
    language = tokens[index].info.partition(" ")[0]  # further words name the block for a test
    if language == "mermaid":
        log.warning(f"{env['page']} has a Mermaid diagram, which needs an external script; use text or SVG")
    return highlight(tokens[index].content, language)


parser = MarkdownIt("commonmark").enable(["table", "strikethrough"])
parser.add_render_rule("fence", render_fence)


def resolve_link(page, link):
    """Records a link for on_post_build, and returns its URL in the site."""
    parts = urlsplit(link)
    if parts.scheme:
        return link
    path = posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(parts.path))) if parts.path else page
    if (index := posixpath.normpath(posixpath.join(path, "README.md"))) in anchors:
        path = index
    links.append((page, link, path, unquote(parts.fragment)))
    return get_relative_url(url_of(path), url_of(page)) + (f"#{parts.fragment}" if parts.fragment else "")


def add_anchor(page, heading, content):
    """Gives a heading its anchor, and returns its entry in the table of contents."""
    text = "".join(part.content for part in content.children if part.type in ("text", "code_inline"))
    anchor = stem = re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")
    repetition = 0
    while anchor in anchors[page]:
        repetition += 1
        anchor = f"{stem}-{repetition}"
    anchors[page].add(anchor)
    heading.attrSet("id", anchor)
    return {"level": int(heading.tag[1]), "id": anchor, "name": html.escape(text)}


def publish(path, site):
    """Adds an image, a source file, or a directory with its contents to the site."""
    source, url = ROOT / path, url_of(path)
    if path in anchors or (site / url).exists():
        return
    if path.endswith(IMAGES):
        copy_file(source, site / url)
        return
    if source.is_dir():
        body = ""
        for name in sorted(child.name for child in source.iterdir() if child.name not in ("build", "__pycache__")):
            publish(f"{path}/{name}", site)
            body += f'<a href="{get_relative_url(url_of(f"{path}/{name}"), url)}">{html.escape(name)}</a><br>\n'
    else:
        body = highlight(source.read_text("utf-8", "replace"), source.suffix[1:])
    style, home = HtmlFormatter().get_style_defs(), get_relative_url("index.html", url)
    write_file(SOURCE_PAGE.format(path=html.escape(path), style=style, home=home, body=body).encode(), site / url)


def on_files(files, config):
    anchors.clear()
    links.clear()
    for source in [ROOT / "README.md", *(page for name in DIRECTORIES for page in sorted((ROOT / name).rglob("*.md")))]:
        path = source.relative_to(ROOT).as_posix()
        anchors[path] = set()
        file = File(path, str(ROOT), config.site_dir, use_directory_urls=False)
        file.url = file.dest_uri = url_of(path)
        file.abs_dest_path = str(Path(config.site_dir, file.url))
        files.append(file)


def on_nav(nav, **_):
    for path in sorted(anchors.keys() - {page.file.src_uri for page in nav.pages}):
        log.warning(f"{path} is not in the navigation; add it to docs/site/mkdocs.yml")


def on_page_markdown(markdown, page, **_):
    """Hides the text from MkDocs' own parser, whose lists, tables and code blocks differ from GitHub's."""
    page.tokens = parser.parse(markdown)
    page.title = page.title.replace("`", "")
    return ""


def on_page_content(content, page, **_):
    path, headings = page.file.src_uri, []
    for index, token in enumerate(page.tokens):
        if token.type == "heading_open":
            headings.append(add_anchor(path, token, page.tokens[index + 1]))
        for child in token.children or ():
            if attribute := {"link_open": "href", "image": "src"}.get(child.type):
                child.attrSet(attribute, resolve_link(path, child.attrGet(attribute)))
    page.toc = get_toc(nest_toc_tokens(headings))
    return parser.renderer.render(page.tokens, parser.options, {"page": path})


def on_post_build(config):
    for page, link, path, anchor in links:
        if path.startswith(("/", "..")) or not (ROOT / path).exists():
            log.warning(f"{page} links to {link}, which is not in the project; correct the path")
        elif anchor and anchor not in anchors.get(path, ()):
            log.warning(f"{page} links to {link}, which is not a heading; correct the anchor")
        else:
            publish(path, Path(config.site_dir))


def on_serve(server, **_):
    for name in ("README.md", *DIRECTORIES):
        server.watch(str(ROOT / name))
