/// One node of the billing service.
#include "invoice.hpp"

#include <kommander/service.hpp>

#include <curl/curl.h>

#include <functional>
#include <memory>
#include <stdexcept>

namespace {

std::size_t append_to(char* data, std::size_t, std::size_t size, void* body) noexcept {
  static_cast<std::string*>(body)->append(data, size);
  return size;
}

std::string url_encoded(const std::string& text) {
  std::unique_ptr<char, decltype(&curl_free)> encoded{curl_easy_escape(nullptr, text.c_str(), 0), curl_free};
  if (!encoded)
    throw std::bad_alloc{};
  return encoded.get();
}

/// Runs on a thread pool, so it may block. Every attempt has the same `call.id`, by which the provider must deduplicate.
std::string charge_card(const std::string& url, const billing::charge& charge, const kommander::effect_info& call) {
  auto form =
    "id=" + url_encoded(call.id) + "&card=" + url_encoded(charge.card) + "&cents=" + std::to_string(charge.cents);
  std::string body;
  std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> http{curl_easy_init(), curl_easy_cleanup};
  curl_easy_setopt(http.get(), CURLOPT_URL, url.c_str());
  curl_easy_setopt(http.get(), CURLOPT_POSTFIELDS, form.c_str());
  curl_easy_setopt(http.get(), CURLOPT_WRITEFUNCTION, append_to);
  curl_easy_setopt(http.get(), CURLOPT_WRITEDATA, &body);
  curl_easy_setopt(http.get(), CURLOPT_NOSIGNAL, 1L);
  // The effect's timeout cannot interrupt this thread, so the request needs a shorter one.
  curl_easy_setopt(http.get(), CURLOPT_TIMEOUT_MS, static_cast<long>(call.timeout.count() / 2));
  if (auto error = curl_easy_perform(http.get()); error != CURLE_OK)
    throw std::runtime_error{url + ": " + curl_easy_strerror(error)};

  long status = 0;
  curl_easy_getinfo(http.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status == 402)
    throw kommander::rejection{body}; // final; any other exception is retried
  if (status != 200)
    throw std::runtime_error{url + ": HTTP status " + std::to_string(status)};
  return body;
}

void run(kommander::service& app) {
  if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
    throw std::runtime_error{"cannot initialize libcurl"};
  app.start_durable<billing::invoice>(billing::make_options(std::bind_front(charge_card, app.option("provider"))));
  app.serve();
}

} // namespace

KOMMANDER_MAIN(run, .options = {{"provider", "URL", "Where to post charges.", "http://127.0.0.1:7300/charges"}},
               .description = "Collects payments for invoices.", .version = "1.0")
