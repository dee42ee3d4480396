// Mistakes of an application. Each line with a comment must give one error, which contains the words of the comment.
#include <kommander/call.hpp>
#include <kommander/client.hpp>
#include <kommander/durable.hpp>
#include <kommander/encoding.hpp>
#include <kommander/testing/cluster.hpp>

using namespace kommander;

struct order {};

struct invoice {};

void mistakes(caf::event_based_actor* self, const raft_actor& node, const failure_or<raft_actor>& started,
              const client_actor& client, testing::cluster& nodes) {
  subscribe_to<apply_entries>(node, [](const apply_entries&) {});     // is not a node event
  listen<order>(self->system(), [](const auto& x) { return x.term; }); // is not a node event
  auto written = call(node, order{});                                  // is not a request
  if (written && written->index)
    call(node, client_write{});                  // does not accept
  call(started, get_status{});                   // is not an actor handle
  call_unchecked(client, get_settings{}).ok();   // does not accept
  call_unchecked(node, "text").ok();             // is not a request
  ask(self, node, invoice{}, [](int) {}, [] {}); // is not a request
  nodes.call(1, 42);                             // is not a request
  nodes.call(1, client_query{});                 // does not accept
}

struct point {
  int x, y;
};
KOMMANDER_FIELDS(point, x)

struct circle {
  long double radius;
};
KOMMANDER_FIELDS(circle, radius)

enum class plain_phase { open, frozen };

void mistakes_of_encoding(const bytes& data) {
  encode(*decode<plain_phase>(data)); // needs KOMMANDER_ENUM
  encode(*decode<order>(data)); // has no encoding
  encode(std::chrono::steady_clock::now()); // has no encoding
  encode(invoice{});            // has no encoding
  encode(*decode<circle>(data)); // has no encoding
}

using without_queries = cafx::typed<applied(apply_entries)>;
using without_export = cafx::extended<state_machine, durable_state(get_durable_index)>;
using without_import = cafx::extended<full_state_machine, state_chunk(export_range)>;

void mistakes_of_state_machines(caf::actor_system& system) {
  spawn_raft(system, {}, without_queries{}); // is not a state_machine
  spawn_raft(system, {}, without_export{});  // implements only part of
  spawn_raft(system, {}, without_import{});  // implements only part of
  spawn_raft(system, {}, caf::actor{});      // is untyped
}

struct deposit {
  int cents = 0;
};
KOMMANDER_FIELDS(deposit, cents)

struct withdraw {};
KOMMANDER_FIELDS(withdraw)

struct with_table {
  table<int, int> rows;
};
KOMMANDER_FIELDS(with_table, rows)

#define ACTOR(name, message, ...)                                                                                      \
  struct name {                                                                                                        \
    __VA_ARGS__                                                                                                        \
  };                                                                                                                   \
  KOMMANDER_FIELDS(name)                                                                                               \
  KOMMANDER_DURABLE(name, message)

ACTOR(good, deposit, int on(const deposit&);)
ACTOR(no_handler, withdraw, int on(const deposit&);)                               // needs a public handler
ACTOR(wrong_signature, deposit, int on(const deposit&, int);)                      // needs a public handler
ACTOR(private_handler, deposit, private : int on(const deposit&);)                 // needs a public handler
ACTOR(changes_message, deposit, int on(deposit&);)                                 // needs a public handler
ACTOR(changes_rejection, deposit, int on(const deposit&); void on(outcome_of<deposit, bool>&);) // takes a const reference
ACTOR(both, deposit, int on(const deposit&); int on(const deposit&, context&);)    // and one without
ACTOR(bare_message, order, int on(const order&);)                                  // needs KOMMANDER_FIELDS
ACTOR(bare_response, deposit, invoice on(const deposit&);)                           // has no encoding
ACTOR(bare_element, deposit, std::vector<char> on(const deposit&);)                // has no encoding
ACTOR(table_in_message, with_table, void on(const with_table&);)                   // a table must be a direct member
ACTOR(no_default, deposit, no_default(int); void on(const deposit&);)              // needs a default constructor
ACTOR(swapped, deposit, void on(const deposit&); void on(context&, const outcome_of<deposit, bool>&);) // takes a const reference
ACTOR(surplus, deposit, void on(const deposit&); void on(const outcome_of<deposit, bool>&, context&, int);) // takes a const reference
ACTOR(constrained, deposit, void on(const deposit&); template <std::same_as<deposit> M> void on(const outcome_of<M>&);) // cannot handle outcomes
ACTOR(hidden, deposit, void on(const deposit&); private : void on(const outcome_of<deposit, bool>&);) // takes a const reference
ACTOR(generic, deposit, void on(const deposit&); template <class M> void on(const outcome_of<M>&);) // cannot handle outcomes
ACTOR(deaf, deposit, void on(const deposit& x, context& here) { here.ask<good>("a", x); })   // ask needs on
ACTOR(promising_read, deposit, promise<int> on(const deposit&) const;) // cannot return a promise

struct payer_base {
  void on(const outcome_of<deposit, bool>&);
};
struct hides_base : payer_base {
  void on(const deposit&);
};
KOMMANDER_FIELDS(hides_base)
KOMMANDER_DURABLE(hides_base, deposit) // takes a const reference

struct bare_actor {
  void on(const deposit&);
};
KOMMANDER_DURABLE(bare_actor, deposit) // needs KOMMANDER_FIELDS

struct wrong_tables {
  with_table inner;         // a table must be a direct member
  table<double, int> rates; // the key of a table

  void on(const deposit&, context& here) {
    rates.put(1.0, *rates.get(2.0) + rates.first()->second);
    here.send<good>("ann", with_table{}); // does not take this message
    here.send<invoice>("ann", deposit{}); // is not a durable actor
    here.emit(invoice{});                 // is a struct with KOMMANDER_FIELDS
  }
};
KOMMANDER_FIELDS(wrong_tables, inner, rates)
KOMMANDER_DURABLE(wrong_tables, deposit)

struct refund : deposit {};
KOMMANDER_FIELDS(refund, cents)

struct careless {
  table<int, deposit> rows;
  mutable int reads = 0; // has a mutable member

  void on(const deposit&) {
    rows.get(1)->cents += 1;          // changes a copy
    rows.first()->second.cents += 1;  // changes a copy
    for (auto& row : rows.list(9))
      row.second.cents += 1; // changes a copy
    for (auto& value : rows.list(9) | std::views::values)
      value.cents += 1; // changes a copy
    auto row = rows.get(1);
    row->cents += 1;
    rows.put(1, *row);
  }
};
KOMMANDER_FIELDS(careless, rows, reads)
KOMMANDER_DURABLE(careless, deposit, refund) // converts to another one

struct careful {
  void on(const deposit&);
  void on(const refund&);
};
KOMMANDER_FIELDS(careful)
KOMMANDER_DURABLE(careful, deposit, refund)

template <class Delay>
concept is_delay = requires(context& here, Delay delay) { here.send_after("t", delay, deposit{}); };
static_assert(is_delay<std::chrono::hours> && !is_delay<int> && !is_delay<double>);

template <class... Types>
void use_each(caf::actor_system& system) {
  (call(spawn_durable<Types>(system, {})->template actor<Types>("ann"), deposit{}), ...);
}

void mistakes_of_durable_actors(caf::event_based_actor* self) {
  use_each<no_handler, wrong_signature, private_handler, changes_message, changes_rejection, both, bare_message, bare_response, bare_element,
           table_in_message, no_default, bare_actor, careless, wrong_tables>(self->system());
  use_each<order>(self->system()); // is not a durable actor
  auto bank = spawn_durable<good>(self->system(), {});
  auto ann = bank.actor<good>("ann");                        // this is a failure_or
  call(ann, withdraw{});                                     // does not take this message
  ask(self, ann, 42, [](int) {}, [](const caf::error&) {}); // does not take this message
}

struct indexed {
  std::string name;
  double weight = 0;
  int age = 0;

  void on(const deposit&);
};
KOMMANDER_FIELDS(indexed, name, weight, age)
KOMMANDER_DURABLE(indexed, deposit)
KOMMANDER_INDEX(indexed, by_name, name, age)
KOMMANDER_INDEX(indexed, by_weight, weight) // an indexed field is an integer
KOMMANDER_UNIQUE(indexed, by_name_and_age, name, age)

void mistakes_of_queries(const durable_client& people) {
  people.lookup(by_name, "ann", 1).get(); // a lookup needs a KOMMANDER_UNIQUE
  people.lookup(by_name_and_age, "ann").get(); // a lookup needs a value for each field
  people.find(by_name(42)).get();                 // does not have the type of the indexed field
  people.find(by_name("ann").from(1.5)).get();    // does not have the type of the indexed field
  people.find(by_name("ann", 1, 2)).get();        // more values than the index has fields
  people.find(by_name("ann", 1).until(2)).get();  // already has a value
  people.find(by_name("ann"), deposit{}).get();   // a query takes a read with a result
}

struct without_apply {};
KOMMANDER_FIELDS(without_apply)

struct changing_query {
  void apply(const entry&);
  std::string query(const machine_query&);
};
KOMMANDER_FIELDS(changing_query)

struct without_state {
  void apply(const entry&);
};

struct changing_save {
  void apply(const entry&);
  void save(std::ostream&);
  void load(std::istream&);
};
KOMMANDER_FIELDS(changing_save)

struct changing_digest {
  void apply(const entry&);
  std::uint64_t digest();
};
KOMMANDER_FIELDS(changing_digest)

void wrong_classes() {
  machine_of<without_apply>();   // has no public apply
  machine_of<changing_query>();  // this query cannot be called
  machine_of<without_state>();   // this class cannot be saved
  machine_of<changing_save>();   // this class cannot be saved
  machine_of<changing_digest>(); // this digest may change the object
}
