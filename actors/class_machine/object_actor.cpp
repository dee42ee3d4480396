#include "actors/class_machine/object_actor.hpp"

#include <deque>

#include "actors/common/log.hpp"

namespace kommander::snapshots {

namespace {

class object_actor_impl final : public object_actor::base {
public:
  object_actor_impl(caf::actor_config& config, std::shared_ptr<saved_object> object, partition_id partition,
                    std::shared_ptr<blocking_pool> pool)
    : object_actor::base{config},
      object_{std::move(object)},
      pool_{std::move(pool)},
      pool_key_{to_string(partition)} {}

  [[nodiscard]] const char* name() const override {
    return "kommander.object";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](apply_entries& x) { return respond<applied>(x); },
      [this](machine_query& x) { return respond<machine_response>(x); },
      [this](get_durable_index& x) { return respond<durable_state>(x); },
      [this](export_state& x) { return respond<state_chunk>(x); },
      [this](const end_export& x) { tell(access::files, [x](saved_object& own) { own.end_export(x.session); }); },
      [this](import_state& x) { return respond<import_result>(x); },
      [this](const abort_import&) { tell(access::files, &saved_object::abort_import); },
      [this](const drop_partition&) { tell(access::object, &saved_object::drop); },
      [this](save_snapshot& x) { return respond<snapshot_saved>(x); },
    };
  }

  void on_exit() override {
    waiting_.clear();
    object_.reset(); // a handle that outlives the node must not keep the directory locked
    pool_.reset();
  }

private:
  /// What a job uses. The pool runs a partition's jobs one at a time, so each has the files to itself.
  enum class access : std::uint8_t { files, object };

  template <class Response>
  using promise = caf::typed_response_promise<Response>;

  // -- messages -----------------------------------------------------------------------------------------------------

  void handle(const apply_entries& request, promise<applied>& reply) {
    auto result = object_->apply(request);
    result.durable_index = saved_.durable_index;
    result.state_bytes = saved_.state_bytes;
    reply.deliver(std::move(result));
  }

  void handle(const machine_query& request, promise<machine_response>& reply) {
    reply.deliver(object_->query(request));
  }

  void handle(const get_durable_index& request, promise<durable_state>& reply) {
    respond_from_job(access::object, reply, [request](saved_object& own) { return own.open(request.cluster); });
  }

  void handle(const save_snapshot& request, promise<snapshot_saved>& reply) {
    save([request](saved_object& own) { own.write(request); }, reply, &saved_object::saved);
  }

  void handle(const export_state& request, promise<state_chunk>& reply) {
    auto read = [request](saved_object& own) { return own.export_chunk(request); };
    if (request.cursor.empty())
      save([index = request.index](saved_object& own) { own.write_for_export(index); }, reply, read);
    else
      respond_from_job(access::files, reply, read);
  }

  void handle(const import_state& chunk, promise<import_result>& reply) {
    respond_from_job(chunk.last ? access::object : access::files, reply, [chunk](saved_object& own) {
      return chunk.last ? own.finish_import(chunk) : own.import_chunk(chunk);
    });
  }

  /// Entries wait only for `write`. The sync and `then` run beside them.
  template <class Response, class Then>
  void save(std::function<void(saved_object&)> write, promise<Response> reply, Then then) {
    run(access::object, std::move(write), [this, reply, then](const caf::error& error) mutable {
      if (error)
        return static_cast<void>(reply.deliver(error));
      respond_from_job(access::files, reply, [then](saved_object& own) {
        own.publish();
        return std::invoke(then, own);
      });
    });
  }

  // -- order --------------------------------------------------------------------------------------------------------

  /// Moves from `request`.
  template <class Response, class Request>
  promise<Response> respond(Request& request) {
    auto reply = make_response_promise<Response>();
    in_turn([this, reply, message = std::move(request)]() mutable {
      try {
        handle(message, reply);
      } catch (...) {
        reply.deliver(cafx::exception_response(std::current_exception()));
      }
    });
    return reply;
  }

  void tell(access needed, std::function<void(saved_object&)> work) {
    in_turn([this, needed, job = std::move(work)] {
      run(needed, job, [](const caf::error& error) {
        if (error)
          component_logger("raft")->error("a snapshot stays: {}", cafx::exception_message(error).value_or(""));
      });
    });
  }

  template <class Task>
  void in_turn(Task task) {
    if (is_object_lent_)
      waiting_.emplace_back(std::move(task));
    else
      task();
  }

  // -- jobs ---------------------------------------------------------------------------------------------------------

  template <class Response, class Work>
  void respond_from_job(access needed, promise<Response> reply, Work work) {
    auto result = std::make_shared<Response>();
    run(
      needed, [result, work](saved_object& own) { *result = work(own); },
      [result, reply](const caf::error& error) mutable {
        if (error)
          reply.deliver(error);
        else
          reply.deliver(std::move(*result));
      });
  }

  /// `on_done` runs before any waiting message, so a job that it starts is the next one.
  void run(access needed, std::function<void(saved_object&)> work, std::function<void(const caf::error&)> on_done) {
    is_object_lent_ = is_object_lent_ || needed == access::object;
    auto saved = std::make_shared<std::optional<snapshot_saved>>();
    auto job = [saved, own = object_, work = std::move(work)] {
      work(*own);
      *saved = own->saved();
    };
    pool_->request(*this, pool_key_, std::move(job),
                   [this, needed, saved, on_done = std::move(on_done)](const caf::error& error) {
                     saved_ = saved->value_or(saved_);
                     on_done(error);
                     if (needed == access::object)
                       take_object_back();
                   });
  }

  void take_object_back() {
    for (is_object_lent_ = false; !is_object_lent_ && !waiting_.empty(); waiting_.pop_front())
      waiting_.front()();
  }

  std::shared_ptr<saved_object> object_;
  std::shared_ptr<blocking_pool> pool_;
  std::string pool_key_;
  snapshot_saved saved_;        ///< As of the last job.
  bool is_object_lent_ = false; ///< True while a job uses the object.
  std::deque<std::move_only_function<void()>> waiting_;
};

} // namespace

object_actor spawn_object_actor(caf::actor_system& system, std::shared_ptr<saved_object> object, partition_id partition,
                                std::shared_ptr<blocking_pool> pool) {
  return system.spawn<object_actor_impl>(std::move(object), partition, std::move(pool));
}

} // namespace kommander::snapshots
