// The caller's side of an inspection.
#include <algorithm>

#include "actors/durable/permissions.hpp"
#include "actors/durable/walks.hpp"

namespace kommander::durable {

namespace {

/// Maximum number of open questions of one request.
constexpr std::size_t open_questions_max = 8;

template <class T>
using inspected = std::function<void(failure_or<T>)>;

std::optional<failure> check_page(const std::string* type, std::size_t limit) {
  if (limit == 0 || limit > inspection_page_max)
    return invalid_argument("the limit is " + std::to_string(limit) + ", but a page has 1 to "
                            + std::to_string(inspection_page_max)
                            + " elements: for more, ask again with `next` as `after`");
  return type != nullptr ? check_name("the name of a type", *type) : std::nullopt;
}

std::string prefix_of_type(row_kind kind, const std::string& type) {
  return static_cast<char>(kind) + (type.empty() ? type : type + '\0');
}

/// A type without rows may be a mistake, or belong to a newer release.
std::optional<failure> check_walked_type(const std::string& type, const page_walk& walk) {
  auto known = walk.types();
  if (type.empty() || !walk.rows().empty() || std::ranges::count(known, type) > 0)
    return std::nullopt;
  return unknown_type_error(type, known);
}

/// Returns the payload of an encoded `answer`.
failure_or<bytes> payload_in(const bytes& reply) {
  auto found = decode<answer>(reply);
  if (!found || !is_valid(found->code))
    return failure{status::errored, "the answer is not one about durable actors: check that the cluster hosts them"};
  if (found->code != status::success)
    return failure{found->code, std::string{found->payload.view()}};
  return found->payload;
}

class inspector_impl final : public durable_inspector::base {
public:
  inspector_impl(caf::actor_config& config, caf::strong_actor_ptr to, millis timeout, caller from)
    : durable_inspector::base{config},
      to_{std::move(to)},
      timeout_{timeout},
      sender_{std::move(from)} {
    const auto* local = to_ ? dynamic_cast<const caf::local_actor*>(to_->get()) : nullptr;
    is_client_ = local != nullptr && std::string_view{local->name()} == "kommander.client";
  }

  const char* name() const override {
    return "kommander.inspector";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    monitor(to_);
    set_down_handler([this](const caf::down_msg&) { cafx::fail_open_requests(*this); });
    return {
      [this](const list_actors& x) { return promised(x); },    [this](const show_actor& x) { return promised(x); },
      [this](const list_problems& x) { return promised(x); },  [this](const retry_problem& x) { return promised(x); },
      [this](const delete_problem& x) { return promised(x); }, [this](const count_actors& x) { return promised(x); },
    };
  }

  void on_exit() override {
    if (auto source = std::exchange(to_, nullptr)) // otherwise it keeps the memory of this actor until its own end
      demonitor(source->address());
  }

private:
  using deadline = caf::actor_clock::time_point;

  template <class Walk>
  struct open_walk {
    Walk walk;
    deadline end;
    inspected<const Walk*> finish; ///< Null after the end.
    std::size_t open = 0;
  };

  template <class Request, class Answer = answer_of<Request>>
  caf::result<Answer> promised(const Request& wanted) {
    auto promise = make_response_promise<caf::typed_response_promise<Answer>>();
    serve(wanted, clock().now() + timeout_, [promise](failure_or<Answer> found) mutable {
      if (found)
        promise.deliver(std::move(found).value());
      else
        promise.deliver(error_of(found.error()));
    });
    return promise;
  }

  // -- requests -------------------------------------------------------------------------------------------------------

  void serve(const list_actors& wanted, deadline end, inspected<actor_page> finish) {
    if (auto wrong = check_page(&wanted.type, wanted.limit))
      return finish(*wrong);
    if (auto wrong = wanted.after.empty() ? std::nullopt : check_name("the name in `after`", wanted.after))
      return finish(*wrong);
    auto prefix = prefix_of_type(row_kind::record, wanted.type);
    auto first = wanted.after.empty() ? prefix : name_of(row_kind::record, {wanted.type, wanted.after}) + '\0';
    list({{prefix}, first, {}, wanted.limit}, end, [=](failure_or<const page_walk*> found) {
      if (!found)
        return finish(found.error());
      if (auto wrong = wanted.after.empty() ? check_walked_type(wanted.type, **found) : std::nullopt)
        return finish(*wrong);
      actor_page page;
      for (const auto& [row, each] : (*found)->rows())
        page.names.push_back(row.substr(prefix.size(), row.size() - prefix.size() - 1));
      if ((*found)->has_more() && !page.names.empty())
        page.next = page.names.back();
      finish(std::move(page));
    });
  }

  void serve(const list_problems& wanted, deadline end, inspected<problem_page> finish) {
    if (auto wrong = check_page(wanted.type.empty() ? nullptr : &wanted.type, wanted.limit))
      return finish(*wrong);
    read_listed question{.prefixes = {}, .limit = wanted.limit};
    for (auto kind : {problem_kind::dead_letter, problem_kind::failing_effect, problem_kind::waiting_message,
                      problem_kind::waiting_timer})
      if (wanted.kind.value_or(kind) == kind)
        question.prefixes.push_back(prefix_of_type(row_kind_of(kind), wanted.type));
    if (!wanted.after.empty()) {
      auto last = parse_problem_id("the value of `after`", wanted.after);
      if (!last)
        return finish(last.error());
      question.first = last->row + '\0';
    }
    list(question, end, [=](failure_or<const page_walk*> found) {
      if (!found)
        return finish(found.error());
      if (auto wrong = wanted.after.empty() ? check_walked_type(wanted.type, **found) : std::nullopt)
        return finish(*wrong);
      problem_page page;
      for (const auto& [row, each] : (*found)->rows())
        if (each.problem)
          page.problems.push_back(*each.problem);
      if ((*found)->has_more() && !page.problems.empty())
        page.next = page.problems.back().id;
      finish(std::move(page));
    });
  }

  void serve(const show_actor& wanted, deadline end, inspected<actor_details> finish) {
    if (auto wrong = check_name("the name of a type", wanted.actor.type))
      return finish(*wrong);
    if (auto wrong = check_name("the name of an actor", wanted.actor.name))
      return finish(*wrong);
    if (auto denied = check_actor_access(sender_, wanted.actor))
      return finish(*denied);
    ask_store(hash_of(wanted.actor), read_actor{wanted.actor}, end,
              [finish](failure_or<bytes> found) { finish(found ? decode<actor_details>(*found) : found.error()); });
  }

  void serve(const retry_problem& wanted, deadline end, inspected<operation_result> finish) {
    send_mend(wanted.id, false, end, std::move(finish));
  }

  void serve(const delete_problem& wanted, deadline end, inspected<operation_result> finish) {
    send_mend(wanted.id, true, end, std::move(finish));
  }

  void serve(const count_actors&, deadline end, inspected<actor_counts> finish) {
    walk_all<count_walk>([](const partition_map& map) { return count_walk{map}; }, end,
                         [finish](failure_or<const count_walk*> found) {
                           finish(found ? failure_or<actor_counts>{(*found)->counts()} : found.error());
                         });
  }

  void send_mend(const std::string& id, bool discards, deadline end, inspected<operation_result> finish) {
    auto order = parse_problem_id("the id", id);
    if (!order)
      return finish(order.error());
    order->discards = discards;
    auto owner = parse_name(order->row)->actor;
    if (auto denied = check_actor_access(sender_, owner))
      return finish(*denied);
    auto key = request_key::of_hash(hash_of(owner));
    worker_request task{.name = host_name, .payload = encode(host_task{*order}), .key = key, .timeout = rest_of(end)};
    ask_source(std::move(task), [finish](failure_or<worker_result> found) {
      auto payload = found ? payload_in(found->answer) : found.error();
      finish(payload ? failure_or<operation_result>{operation_result{status::success, {}}} : payload.error());
    });
  }

  // -- walks ----------------------------------------------------------------------------------------------------------

  void list(read_listed question, deadline end, inspected<const page_walk*> finish) {
    if (auto denied = narrow_listing(sender_, question))
      return finish(*denied);
    walk_all<page_walk>(
      [question](const partition_map& map) {
        return page_walk{question, map};
      },
      end, std::move(finish));
  }

  template <class Walk>
  void walk_all(std::function<Walk(const partition_map&)> begin, deadline end, inspected<const Walk*> finish) {
    ask_source(get_partition_map{}, [=, this](failure_or<partition_map> map) {
      if (!map)
        return finish(map.error());
      go_on(std::make_shared<open_walk<Walk>>(open_walk<Walk>{begin(*map), end, finish}));
    });
  }

  template <class Walk>
  void go_on(const std::shared_ptr<open_walk<Walk>>& state) {
    for (std::optional<walk_question> next; state->open < open_questions_max && (next = state->walk.next());) {
      if (clock().now() >= state->end)
        return std::exchange(state->finish, nullptr)(failure{
          status::proposal_timeout, "not all partitions have answered within " + std::to_string(timeout_.count())
                                      + " ms: look at the findings, or use a longer timeout"});
      ++state->open;
      ask_store(next->keys.first, next->what, state->end, [this, state, asked = *next](failure_or<bytes> reply) {
        --state->open;
        if (!state->finish)
          return;
        auto found = reply ? decode<typename Walk::part>(*reply) : reply.error();
        if (!found)
          return std::exchange(state->finish, nullptr)(found.error());
        state->walk.take(asked, std::move(found).value());
        go_on(state);
      });
    }
    if (state->open == 0)
      std::exchange(state->finish, nullptr)(&state->walk);
  }

  // -- the cluster ----------------------------------------------------------------------------------------------------

  millis rest_of(deadline end) {
    return std::max(std::chrono::ceil<millis>(end - clock().now()), millis{1});
  }

  void ask_store(std::uint32_t hash, const inspection_question& question, deadline end, inspected<bytes> finish) {
    auto payload = encode(store_question{encode(question)});
    auto key = request_key::of_hash(hash);
    if (is_client_)
      return ask_source(client_query{.key = key, .payload = payload, .timeout = rest_of(end)},
                        [finish](failure_or<client_query_result> found) {
                          finish(found ? payload_in(found->result.answer) : found.error());
                        });
    ask_source(query{.payload = payload, .key = key, .timeout = rest_of(end)},
               [finish](failure_or<query_result> found) { finish(found ? payload_in(found->answer) : found.error()); });
  }

  /// `finish` never runs within this call. The request has its own timeout: one of CAF would keep this actor alive until its end.
  template <class Request>
  void ask_source(Request wanted, inspected<answer_of<Request>> finish) {
    auto take = [finish](cafx::message_content* content, const caf::error& why) {
      auto found = content != nullptr ? cafx::take<answer_of<Request>>(*content) : std::nullopt;
      finish(found ? checked(*std::move(found))
                   : failure_of(content != nullptr ? caf::make_error(caf::sec::unexpected_response) : why));
    };
    detail::send_request(*this, to_, caf::make_message(std::move(wanted)), take);
  }

  caf::strong_actor_ptr to_;
  millis timeout_;
  caller sender_;
  bool is_client_ = false;
};

} // namespace

durable_inspector spawn_inspector(const feed_source& to, millis timeout, caller sender) {
  auto source = caf::actor_cast<caf::strong_actor_ptr>(to);
  return source->home_system->spawn<inspector_impl>(source, timeout, std::move(sender));
}

} // namespace kommander::durable
