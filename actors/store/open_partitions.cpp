#include "actors/store/open_partitions.hpp"

namespace kommander::row_storage {

namespace {

class guarded_reader final : public deadline_reader {
public:
  guarded_reader(const slot& from, std::uint32_t key_hash, partition_id id, const std::atomic<bool>& is_replaced)
    : rows_{from, key_hash},
      id_{id},
      is_replaced_{is_replaced} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override {
    auto found = rows_.get(name);
    require_active_slot();
    return found;
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    rows_.scan(names, [&](const row& each) {
      require_active_slot();
      return visit(each);
    });
    require_active_slot();
  }

  [[nodiscard]] deadline_page scan_deadlines(std::uint8_t queue, hash_range keys, const deadline_cursor& first,
                                             time_span end) const override {
    auto page = rows_.scan_deadlines(queue, keys, first, end);
    require_active_slot();
    return page;
  }

  std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const override {
    auto rest = rows_.list(names, keys, [&](const row& each) {
      require_active_slot();
      return visit(each);
    });
    require_active_slot();
    return rest;
  }

private:
  void require_active_slot() const {
    if (is_replaced_)
      throw std::runtime_error{"a snapshot or a removal has replaced the rows of partition " + to_string(id_)
                               + " during the read; read on its leader"};
  }

  key_reader rows_;
  partition_id id_;
  const std::atomic<bool>& is_replaced_;
};

} // namespace

void open_partitions::open(partition_id id, std::string prefix, row_counts counts) {
  published_partition next{std::move(prefix), std::make_shared<std::atomic<bool>>(false), std::move(counts)};
  std::lock_guard guard{mutex_};
  partitions_.insert_or_assign(id, std::move(next));
}

void open_partitions::stop_readers(partition_id id) {
  std::lock_guard guard{mutex_};
  if (auto it = partitions_.find(id); it != partitions_.end())
    *it->second.is_replaced = true;
}

void open_partitions::close(partition_id id) {
  stop_readers(id);
  std::lock_guard guard{mutex_};
  partitions_.erase(id);
}

void open_partitions::set_counts(partition_id id, row_counts counts) {
  std::lock_guard guard{mutex_};
  if (auto it = partitions_.find(id); it != partitions_.end())
    it->second.counts.swap(counts);
}

row_counts open_partitions::counts(partition_id id) const {
  std::lock_guard guard{mutex_};
  auto it = partitions_.find(id);
  return it != partitions_.end() ? it->second.counts : row_counts{};
}

void open_partitions::read(const database& db, partition_id id, std::uint32_t key_hash,
                           const std::function<void(const key_rows&)>& reader) const {
  std::unique_lock guard{mutex_};
  auto it = partitions_.find(id);
  if (it == partitions_.end())
    throw std::runtime_error{"partition " + to_string(id) + " is not open in this store; read on its leader"};
  slot from{db, it->second.prefix};
  auto is_replaced = it->second.is_replaced;
  guard.unlock();
  reader(guarded_reader{from, key_hash, id, *is_replaced});
}

} // namespace kommander::row_storage
