/// The input of `actor send-all --from`: names, or JSON lines with messages. See docs/operations/kommanderctl-actors.md#one-message-to-many-actors.
#pragma once

#include "actor_api.hpp"
#include "send_job.hpp"

namespace ctl {

/// Takes a name as the HTTP API prints it: a string, or `{"base64": …}` if it is not UTF-8.
std::optional<std::string> actor_name_in(const actor_json& name);

/// Adds the lines of `--from`. A misread name would create an actor, so it throws `command_exit` at any doubt.
void read_send_list(const options& opts, actor_api_client& api, const send_job::line_adder& add);

/// Empty unless the path is a regular file. A query in a pipe rightly has other results once messages are applied.
std::string digest_of_input(const std::string& path);

} // namespace ctl
