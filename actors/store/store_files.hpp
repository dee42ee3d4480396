/// The file system beneath a store's database. It exposes calls that hang, and retries reads that fail (docs/internals/store.md).
#pragma once

#include <rocksdb/env.h>

#include <memory>

#include "kommander/detail/store_health.hpp"
#include "kommander/store.hpp"

namespace kommander::row_storage {

/// How often a failed read is repeated. The delays add up to about 3 s, less than the default `machine_stall_timeout`.
inline constexpr int read_retries_max = 8;

/// True if the error is a lack of disk space or file descriptors.
bool is_resource_exhausted(const rocksdb::Status& outcome);

/// Returns a `checked_env` on top of `options.env`. `health` must outlive it.
std::unique_ptr<rocksdb::Env> store_env(const store_options& options, detail::store_health& health);

} // namespace kommander::row_storage
