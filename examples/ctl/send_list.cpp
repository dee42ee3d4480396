#include "send_list.hpp"

#include <kommander/text_encoding.hpp>

#include <spdlog/fmt/fmt.h>

#include <filesystem>
#include <fstream>
#include <set>

namespace ctl {

using namespace kommander;

namespace {

command_exit invalid_line(std::int64_t line, const std::string& rule) {
  return wrong_usage(fmt::format("line {} of --from {}. Nothing was sent", line, rule));
}

/// Returns true if the last line has an end.
bool read_input_lines(const std::string& path, const std::function<void(const std::string&)>& visit) {
  std::ifstream file;
  if (path != "-")
    file.open(path, std::ios::binary);
  auto read = read_lines(path == "-" ? std::cin : file, SIZE_MAX, visit);
  if (!read)
    throw wrong_usage(fmt::format("--from: {} {}", path, read.error().message));
  return *read;
}

bool is_regular_input(const std::string& path) {
  std::error_code ignored;
  return path != "-" && std::filesystem::is_regular_file(path, ignored);
}

class list_reader {
public:
  list_reader(const std::string& type, actor_api_client& api, const send_job::line_adder& add)
    : type_{type},
      api_{api},
      add_{add} {}

  void add_line(const std::string& text) {
    ++line_;
    auto first = text.find_first_not_of(" \t");
    if (first == std::string::npos)
      return;
    text[first] == '{' ? add_object(text) : add_plain_name(text);
    if (first_plain_line_ != 0 && first_message_line_ != 0)
      throw invalid_line(first_plain_line_, fmt::format("is not a JSON object, but line {} is one with a message: give "
                                                        "all lines one format",
                                                        first_message_line_));
  }

  /// `is_cut` is true if the writer may have ended within the last line.
  void finish(bool is_cut) {
    if (is_cut && last_plain_line_ == line_)
      throw invalid_line(line_, "has no line end, so the list may have broken off within a name");
    require_actors();
  }

private:
  static constexpr std::size_t names_per_request = 1000;

  void add_plain_name(const std::string& name) {
    if (name.size() > durable_name_bytes_max)
      throw no_such_actor(line_, name);
    first_plain_line_ = first_plain_line_ != 0 ? first_plain_line_ : line_;
    last_plain_line_ = line_;
    unchecked_.emplace_back(line_, name);
    if (unchecked_.size() == names_per_request)
      require_actors();
    add_(line_, name, {});
  }

  void add_object(const std::string& text) {
    if (auto valid = check_json(text); !valid)
      throw invalid_line(line_, "cannot be read, because " + valid.error().message);
    auto object = actor_json::parse(text);
    if (object.contains("error"))
      throw invalid_line(line_, "says that the command which wrote the list has failed");
    auto name = object.contains("name") ? actor_name_in(object.at("name")) : std::nullopt;
    if (!name || name->empty())
      throw invalid_line(line_, "must be a JSON object with a \"name\"");
    auto has_message = object.contains("message");
    if (object.size() != (has_message ? 2U : 1U) || (has_message && !object.at("message").is_object()))
      throw invalid_line(line_, R"(may only have a "name", and the fields of the message as the object "message")");
    if (has_message && first_message_line_ == 0)
      first_message_line_ = line_;
    add_(line_, *name, has_message ? object.at("message").dump() : "");
  }

  void require_actors() {
    if (unchecked_.empty())
      return;
    auto names = actor_json::array();
    for (const auto& [line, name] : unchecked_)
      names.push_back(name);
    auto response = api_.query("checking the names", "/v1/actor-states/" + url_encode(type_), {{"names", names}});
    std::set<std::optional<std::string>> existing;
    for (const auto& actor : response.at("actors"))
      existing.insert(actor_name_in(actor.at("name")));
    for (const auto& [line, name] : std::exchange(unchecked_, {}))
      if (!existing.contains(name))
        throw no_such_actor(line, name);
  }

  [[nodiscard]] command_exit no_such_actor(std::int64_t line, const std::string& name) const {
    return invalid_line(line,
                        fmt::format("is \"{}\", but there is no {} of this name. A line is read as one name, with "
                                    "any spaces, commas and quotation marks, and cannot be a comment or a JSON "
                                    "array. To create an actor, write {{\"name\": …}}",
                                    escaped(name.substr(0, 100)), type_));
  }

  const std::string& type_;
  actor_api_client& api_;
  const send_job::line_adder& add_;
  std::int64_t line_ = 0;
  std::int64_t first_plain_line_ = 0, last_plain_line_ = 0, first_message_line_ = 0; ///< 0 if there is none.
  std::vector<std::pair<std::int64_t, std::string>> unchecked_;                      ///< Plain names, with their lines.
};

} // namespace

std::optional<std::string> actor_name_in(const actor_json& name) {
  if (name.is_string())
    return name.get<std::string>();
  if (name.is_object() && name.contains("base64") && name.at("base64").is_string())
    return from_base64(name.at("base64").get<std::string>());
  return std::nullopt;
}

void read_send_list(const options& opts, actor_api_client& api, const send_job::line_adder& add) {
  const auto& path = opts.send_all.input;
  list_reader list{opts.actors.type, api, add};
  auto has_line_end = read_input_lines(path, [&](const std::string& text) { list.add_line(text); });
  list.finish(!has_line_end && !is_regular_input(path)); // editors often save a file without the last line end
}

std::string digest_of_input(const std::string& path) {
  if (!is_regular_input(path))
    return {};
  std::string digest = "0";
  read_input_lines(path, [&](const std::string& text) { digest = std::to_string(hash64(digest + ' ' + text)); });
  return digest;
}

} // namespace ctl
