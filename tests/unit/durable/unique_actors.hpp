/// Releases of an actor: without unique keys, with two, and with plain indexes in their place.
#pragma once

#include "tests/unit/durable/index_actors.hpp"

namespace durable_test::members {

struct profile {
  std::string email = {};
  std::vector<std::string> handles = {};

  friend auto operator<=>(const profile&, const profile&) = default;
};
KOMMANDER_FIELDS(profile, email, handles)

struct set_profile {
  profile next;
};
KOMMANDER_FIELDS(set_profile, next)

/// Also changes other members, in the same transaction.
struct set_profiles {
  profile own;
  std::map<std::string, profile> others;
};
KOMMANDER_FIELDS(set_profiles, own, others)

struct send_profile {
  std::string to;
  profile next;
};
KOMMANDER_FIELDS(send_profile, to, next)

struct leave {};
KOMMANDER_FIELDS(leave)

struct get_profile {};
KOMMANDER_FIELDS(get_profile)

/// `Release` only makes the types distinct.
template <int Release>
struct basic_member {
  profile own;

  void on(const set_profile& order) {
    own = order.next;
  }

  void on(const set_profiles& order, context& here) {
    own = order.own;
    for (const auto& [name, next] : order.others)
      here.transact<basic_member>(name, set_profile{next});
  }

  void on(const send_profile& order, context& here) {
    here.send<basic_member>(order.to, set_profile{order.next});
  }

  void on(const leave&, context& here) {
    here.destroy();
  }

  profile on(const get_profile&) const {
    return own;
  }
};

using member_without_keys = basic_member<1>;
KOMMANDER_FIELDS_AS(member_without_keys, "member", own)
KOMMANDER_DURABLE(member_without_keys, set_profile, set_profiles, send_profile, leave, get_profile)

using member = basic_member<2>;
KOMMANDER_FIELDS_AS(member, "member", own)
KOMMANDER_DURABLE(member, set_profile, set_profiles, send_profile, leave, get_profile)
KOMMANDER_UNIQUE(member, by_email, own.email)
KOMMANDER_UNIQUE(member, by_handle, own.handles)

using member_with_plain_indexes = basic_member<3>;
KOMMANDER_FIELDS_AS(member_with_plain_indexes, "member", own)
KOMMANDER_DURABLE(member_with_plain_indexes, set_profile, set_profiles, send_profile, leave, get_profile)

namespace plain {

KOMMANDER_INDEX(member_with_plain_indexes, by_email, own.email)
KOMMANDER_INDEX(member_with_plain_indexes, by_handle, own.handles)

} // namespace plain

inline testing::durable_release without_keys(durable_options options = {}) {
  return testing::release_of<member_without_keys>(std::move(options));
}

inline testing::durable_release with_keys(durable_options options = {}) {
  return testing::release_of<member>(std::move(options));
}

inline testing::durable_release with_retired_keys(durable_options options = {}) {
  options.retired = {"member.by_email", "member.by_handle"};
  return without_keys(std::move(options));
}

} // namespace durable_test::members
