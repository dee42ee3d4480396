// Passes spans to the OTLP/HTTP exporter of opentelemetry-cpp. It bypasses the SDK's tracer, which would assign new span ids,
// whereas ours are already stored in the rows of their children.
#include <kommander/durable.hpp>
#include <kommander/text_encoding.hpp>

#include <opentelemetry/exporters/otlp/otlp_http_exporter_factory.h>
#include <opentelemetry/sdk/resource/resource.h>
#include <opentelemetry/sdk/trace/exporter.h>
#include <opentelemetry/sdk/trace/recordable.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <mutex>

namespace kommander {

namespace {

namespace otel = opentelemetry;

/// In lower case.
std::string otel_setting(const char* name, std::string fallback = {}) {
  const auto* found = std::getenv(name);
  std::string value = found != nullptr && *found != 0 ? found : std::move(fallback);
  std::ranges::transform(value, value.begin(), [](unsigned char x) { return static_cast<char>(std::tolower(x)); });
  return value;
}

template <class Id>
Id otel_id(const std::string& hex) {
  std::uint8_t id[Id::kSize] = {};
  from_hex(hex).value().copy(reinterpret_cast<char*>(id), sizeof id);
  return Id{id};
}

/// A collector would reject the whole batch for one string that is not UTF-8.
std::string as_utf8(const std::string& text) {
  return is_utf8(text) ? text : url_encode(text);
}

void copy_span(const trace_span& from, otel::sdk::trace::Recordable& to) {
  using namespace otel::trace;
  TraceFlags sampled{TraceFlags::kIsSampled};
  to.SetIdentity({otel_id<TraceId>(from.trace_id), otel_id<SpanId>(from.span_id), sampled, false},
                 otel_id<SpanId>(from.parent_id));
  to.SetTraceFlags(sampled);
  to.SetName(as_utf8(from.kind == span_kind::effect ? from.message : from.actor.type + "." + from.message));
  switch (from.kind) {
    case span_kind::request: to.SetSpanKind(SpanKind::kServer); break;
    case span_kind::message: to.SetSpanKind(SpanKind::kConsumer); break;
    case span_kind::timer: to.SetSpanKind(SpanKind::kInternal); break;
    case span_kind::effect: to.SetSpanKind(SpanKind::kClient); break;
  }
  to.SetStartTime(from.start);
  to.SetDuration(from.end - from.start);
  for (const auto& [key, value] : {std::pair{"kommander.node", from.node},
                                   {"kommander.actor.type", from.actor.type},
                                   {"kommander.actor.name", from.actor.name},
                                   {"kommander.outcome", from.outcome}})
    to.SetAttribute(key, otel::nostd::string_view{as_utf8(value)});
  if (from.is_truncated)
    to.SetAttribute("kommander.truncated", true);
  constexpr std::string_view ordinary[] = {"success", "accepted", "not_yet", "rejected", "workflow_failed"};
  if (!std::ranges::contains(ordinary, from.outcome))
    to.SetStatus(StatusCode::kError, from.outcome);
}

class otlp_sink {
public:
  void send(const std::vector<trace_span>& spans) {
    if (protocol_ == "grpc")
      throw std::runtime_error{"OTEL_EXPORTER_OTLP_PROTOCOL is grpc, but must be http/protobuf or http/json; use the "
                               "collector's HTTP port, usually 4318"};
    std::scoped_lock lock{mutex_}; // the nodes of a process may share a sink
    std::vector<std::unique_ptr<otel::sdk::trace::Recordable>> records;
    for (const auto& each : spans) {
      auto& record = *records.emplace_back(exporter_->MakeRecordable());
      record.SetResource(resource_);
      record.SetInstrumentationScope(*scope_);
      copy_span(each, record);
    }
    if (exporter_->Export({records.data(), records.size()}) != otel::sdk::common::ExportResult::kSuccess)
      throw std::runtime_error{"the OTLP export failed; check the collector and OTEL_EXPORTER_OTLP_ENDPOINT"};
  }

private:
  using scope = otel::sdk::instrumentationscope::InstrumentationScope;

  std::mutex mutex_;
  std::string protocol_ =
    otel_setting("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", otel_setting("OTEL_EXPORTER_OTLP_PROTOCOL"));
  otel::sdk::resource::Resource resource_ = otel::sdk::resource::Resource::Create({});
  otel::nostd::unique_ptr<scope> scope_ = scope::Create("kommander");
  std::unique_ptr<otel::sdk::trace::SpanExporter> exporter_ = otel::exporter::otlp::OtlpHttpExporterFactory::Create();
};

} // namespace

span_sink opentelemetry_sink() {
  if (otel_setting("OTEL_SDK_DISABLED") == "true" || otel_setting("OTEL_TRACES_EXPORTER") == "none")
    return {};
  return std::bind_front(&otlp_sink::send, std::make_shared<otlp_sink>());
}

} // namespace kommander
