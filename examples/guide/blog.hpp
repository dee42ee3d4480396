/// The actors of chapter 13: articles with three indexes, and the profiles of their
/// authors.
#pragma once

#include <kommander/durable.hpp>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

namespace blog {

using date = std::chrono::sys_time<std::chrono::milliseconds>;

struct set_name {
  std::string name;
};
KOMMANDER_FIELDS(set_name, name)

struct get_name {};
KOMMANDER_FIELDS(get_name)

struct profile {
  std::string display_name;

  void on(const set_name& request) {
    display_name = request.name;
  }

  std::string on(const get_name&) const {
    return display_name.empty() ? "Anonymous" : display_name;
  }
};
KOMMANDER_FIELDS(profile, display_name)
KOMMANDER_DURABLE(profile, set_name, get_name)

struct publish {
  std::string title;
  std::string author; ///< The name of a `profile`.
  std::vector<std::string> tags;
};
KOMMANDER_FIELDS(publish, title, author, tags)

inline void validate(const publish& draft) {
  if (draft.title.empty() || !kommander::ref<profile>{draft.author}.is_valid())
    throw kommander::rejection{"an article needs a title and an author"};
  auto is_too_long = [](const std::string& tag) { return tag.size() > 64; };
  if (draft.tags.size() > 10 || std::ranges::any_of(draft.tags, is_too_long))
    throw kommander::rejection{"an article has at most 10 tags of up to 64 bytes"};
}

struct get_summary {};
KOMMANDER_FIELDS(get_summary)

struct summary {
  std::string name;
  std::string title;
  std::string author;
  date created;
};
KOMMANDER_FIELDS(summary, name, title, author, created)

struct article {
  std::string title;
  std::string author;
  std::vector<std::string> tags;
  date created;

  void on(const publish& draft, kommander::context& here) {
    if (!title.empty())
      throw kommander::rejection{"the article exists"};
    validate(draft);
    title = draft.title;
    author = draft.author;
    tags = draft.tags;
    created = here.time();
  }

  summary on(const get_summary&, const kommander::context& here) const {
    return {here.name(), title, author, created};
  }
};
KOMMANDER_FIELDS(article, title, author, tags, created)
KOMMANDER_DURABLE(article, publish, get_summary)
KOMMANDER_INDEX(article, by_date, created)
KOMMANDER_INDEX(article, by_tag, tags, created)
KOMMANDER_INDEX(article, by_author, author, created)

} // namespace blog
