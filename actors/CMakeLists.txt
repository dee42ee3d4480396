# One library per directory, in dependency order (see README.md). CORES are independent of CAF and compiled separately,
# so that their tests and the simulator need nothing else.
kommander_module(common LINK spdlog::spdlog xxHash::xxhash
  CORES common/address.cpp common/admission.cpp common/application_report.cpp common/audit.cpp common/config.cpp common/config_text.cpp common/descriptors.cpp common/disk_space.cpp common/diagnosis.cpp
        common/encoding.cpp common/text_encoding.cpp common/text_input.cpp
        common/entry_line.cpp common/exception_text.cpp common/hash.cpp common/node_clock.cpp common/node_name_cache.cpp
        common/log.cpp common/overload.cpp common/partition_map.cpp common/secret_session.cpp
        common/status.cpp common/types.cpp common/value_encoding.cpp)
target_link_libraries(kommander_common_core PRIVATE OpenSSL::Crypto nlohmann_json::nlohmann_json)
kommander_module(caf USES common
  ACTORS caf/blocking_pool.cpp caf/caf_compat.cpp caf/caf_${kommander_caf}.cpp caf/call.cpp caf/fields.cpp caf/messages.cpp caf/relay.cpp)
kommander_module(raft USES common
  CORES raft/configuration.cpp raft/progress.cpp raft/quorum.cpp raft/raft_core.cpp
        raft/raft_core_configuration.cpp raft/raft_core_stalls.cpp raft/raft_core_election.cpp raft/raft_core_quarantine.cpp
        raft/raft_core_quiescence.cpp raft/raft_core_reads.cpp raft/raft_core_replication.cpp
        raft/raft_core_snapshots.cpp raft/raft_log.cpp raft/read_queue.cpp raft/snapshot_receiver.cpp
        raft/snapshot_sender.cpp)
kommander_module(replicated USES raft
  CORES replicated/map_command.cpp replicated/map_state.cpp replicated/map_state_encoding.cpp
        replicated/operation_steps.cpp replicated/ownership.cpp replicated/placement_steps.cpp
        replicated/replica_selector.cpp replicated/replicated_state.cpp replicated/restored_part.cpp replicated/roster_steps.cpp
        replicated/result_table.cpp replicated/session_table.cpp replicated/ticket_table.cpp)
kommander_module(swim USES common COLD
  CORES swim/gossip_queue.cpp swim/liveness.cpp swim/member_list.cpp swim/suspicion.cpp swim/swim_core.cpp
        swim/swim_core_probes.cpp swim/swim_message.cpp
  ACTORS swim/swim_actor.cpp)
kommander_module(wal_scheduler USES common
  CORES wal_scheduler/disk_gauge.cpp wal_scheduler/reopening_wal.cpp
  ACTORS wal_scheduler/wal_collector_actor.cpp wal_scheduler/wal_reader_actor.cpp wal_scheduler/wal_writer_actor.cpp)
kommander_module(rpc USES replicated
  CORES rpc/call_table.cpp rpc/node_request.cpp
  ACTORS rpc/node_caller_actor.cpp)
kommander_module(partition USES rpc swim wal_scheduler
  CORES partition/compaction/compaction_core.cpp partition/apply/delivery_core.cpp partition/snapshot/snapshot_stream.cpp
        partition/compaction/log_tail.cpp partition/read/page_reader.cpp partition/replica_monitor.cpp partition/snapshot/snapshot_limiter.cpp
        partition/snapshot/export_core.cpp
  ACTORS partition/partition_actor.cpp partition/partition_routes.cpp partition/local_replica.cpp
         partition/snapshot/copy_service.cpp partition/group_changes.cpp partition/compaction/log_compactor.cpp partition/apply/machine_driver.cpp
         partition/write/proposal_admission.cpp partition/snapshot/range_mover.cpp partition/replica_reporter.cpp partition/pending_replies.cpp
         partition/snapshot/snapshot_transfer.cpp partition/read/feed_service.cpp partition/snapshot/reseeder.cpp
         partition/read/term_checker_actor.cpp)
kommander_module(coordinator USES partition COLD
  CORES coordinator/placement/balance_core.cpp coordinator/placement/balance_planner.cpp coordinator/split_merge/driver.cpp
        coordinator/members/eviction.cpp coordinator/bootstrap/bootstrap_core.cpp coordinator/members/join_tracker.cpp coordinator/members/local_membership.cpp
        coordinator/members/roster_manager.cpp coordinator/placement/placement_core.cpp coordinator/placement/placement_planner.cpp
        coordinator/stall_monitor.cpp coordinator/split_merge/growth_core.cpp coordinator/split_merge/growth_planner.cpp
  ACTORS coordinator/coordinator_actor.cpp coordinator/bootstrap/bootstrap_actor.cpp coordinator/members/member_actor.cpp)
kommander_module(routing USES partition
  CORES routing/client_core.cpp routing/client_sessions.cpp routing/feed_core.cpp routing/retry.cpp
  ACTORS routing/client_actor.cpp routing/feed_actor.cpp routing/forwarder_actor.cpp)
kommander_module(diagnosis USES replicated COLD
  ACTORS diagnosis/cluster_view.cpp diagnosis/diagnose.cpp diagnosis/diagnosis_actor.cpp diagnosis/member_findings.cpp
         diagnosis/application_findings.cpp diagnosis/partition_findings.cpp diagnosis/readiness.cpp diagnosis/risks.cpp diagnosis/drain.cpp)
kommander_module(node USES coordinator routing
  CORES node/cpu_counters.cpp node/field_orders.cpp node/hosted_record.cpp node/hosting_core.cpp node/leadership_core.cpp node/worker_core.cpp
  ACTORS node/request_router.cpp node/node_identity.cpp)
kommander_module(node_control USES node COLD
  ACTORS node/log_guard.cpp node/node_log.cpp node/partition_settings.cpp node/raft_actor.cpp
         node/spawn_raft.cpp node/status_feed_actor.cpp node/helper_actors.cpp node/hosted_replicas.cpp node/leader_locator.cpp
         node/member_links.cpp node/status.cpp node/metrics_text.cpp node/status_encoding.cpp node/worker_manager_actor.cpp
         node/reporter_actor.cpp node/restart_advisor.cpp node/restore_plan.cpp node/store_rebuild.cpp node/erasure.cpp)
target_compile_definitions(kommander_node_control PRIVATE KOMMANDER_VERSION="${PROJECT_VERSION}")
kommander_module(class_machine USES common
  ACTORS class_machine/class_machine.cpp class_machine/object_actor.cpp class_machine/saved_object.cpp
         class_machine/snapshot_directory.cpp class_machine/snapshot_format.cpp)
kommander_module(service USES node COLD
  ACTORS service/arguments.cpp service/data_dir_checks.cpp service/data_directory.cpp service/declarations.cpp service/log_file.cpp service/options.cpp
         service/service.cpp service/setup.cpp service/systemd.cpp)
target_link_libraries(kommander_service PRIVATE nlohmann_json::nlohmann_json)
target_compile_definitions(kommander_service PRIVATE KOMMANDER_VERSION="${PROJECT_VERSION}")
kommander_module(store_records USES common # also without RocksDB, to check backups
  ACTORS store/records.cpp)
kommander_module(offline USES node COLD
  ACTORS offline/backup_files.cpp offline/backup_directory.cpp offline/backup_manifest.cpp offline/backup_reader.cpp
         offline/backup_stream.cpp offline/backup_writer.cpp offline/copy.cpp offline/recover.cpp offline/restore.cpp)
target_link_libraries(kommander_offline PRIVATE nlohmann_json::nlohmann_json)
kommander_module(cluster_for_tests USES node PART_OF testing COLD
  ACTORS testing/cluster.cpp testing/machine_conformance.cpp caf/virtual_scheduler.cpp
         caf/virtual_time_${kommander_caf}.cpp)

kommander_module(kv_common USES common PART_OF kv # the client works without RocksDB
  ACTORS kv/client.cpp kv/confinement.cpp kv/http.cpp kv/json.cpp kv/messages.cpp kv/openapi.cpp kv/rejections.cpp
         kv/rules.cpp kv/watch.cpp)
target_link_libraries(kommander_kv_common PRIVATE nlohmann_json::nlohmann_json)

kommander_module(durable_trim USES common # these two also without RocksDB, for check_value_schema
  ACTORS durable/schema/trim.cpp)
kommander_module(durable_schema USES common COLD
  ACTORS durable/schema/schema.cpp durable/schema/compatibility.cpp durable/schema/index_fields.cpp)

if(NOT KOMMANDER_ROCKSDB) # all that follows needs it
  return()
endif()
kommander_module(store USES common LINK ${kommander_rocksdb}
  ACTORS store/database.cpp store/deadline_actor.cpp store/deadline_scanner.cpp store/empty_ranges.cpp store/exports.cpp
         store/recount.cpp store/slot.cpp
         store/open_partitions.cpp store/partition_store.cpp store/row_changes.cpp store/row_eraser.cpp store/size_histogram.cpp
         store/store_actor.cpp store/store_directory.cpp store/store_files.cpp store/scrub.cpp)
kommander_module(kv_node USES common PART_OF kv COLD
  ACTORS kv/spawn_node.cpp)
kommander_module(durable USES common
  ACTORS durable/storage/rows.cpp durable/rules.cpp durable/handler/table.cpp durable/storage/actor_rows.cpp durable/handler/handler_invoker.cpp
         durable/handler/actor_batch.cpp durable/handler/requests.cpp durable/messaging/outbox.cpp durable/handler/inbox_dedup.cpp durable/handler/timers.cpp
         durable/handler/asks.cpp durable/effects/effects.cpp durable/handler/effect_ids.cpp durable/effects/effect_executor.cpp durable/handler/dead_letters.cpp durable/backlog.cpp durable/storage/cleanup.cpp durable/storage/due_scanner.cpp durable/storage/salvaged_asks.cpp
         durable/host_context.cpp durable/messaging/inbox.cpp durable/processor/pending_tasks.cpp durable/processor/job_runner.cpp
         durable/handler/context.cpp durable/handler/outcome.cpp durable/handler/promises.cpp
         durable/handler/history.cpp durable/handler/repairs.cpp durable/supervision/crash_log.cpp durable/supervision/supervisor.cpp
         durable/supervision/type_suspensions.cpp durable/supervision/watchdog.cpp
         durable/processor/processor.cpp durable/processor/activation.cpp durable/processor/commit_pipeline.cpp durable/processor/commits.cpp
         durable/processor/inputs.cpp durable/processor/local_delivery.cpp durable/storage/receipts.cpp durable/processor/running_effects.cpp durable/processor/runs.cpp
         durable/handler/indexes.cpp durable/index/definitions.cpp durable/index/index_builder.cpp durable/index/index_state.cpp
         durable/index/index_query.cpp durable/handler/claims.cpp
         durable/handler/transactions.cpp durable/processor/coordinator.cpp durable/processor/participant.cpp
         durable/transaction/ballot.cpp durable/transaction/decision_table.cpp durable/transaction/lock_table.cpp durable/transaction/wait_chain.cpp
         durable/messaging/staging_area.cpp durable/storage/staging_rows.cpp
         durable/processor/host_actor.cpp durable/runtime.cpp durable/cluster_metadata.cpp
         durable/release/release_gate.cpp durable/tracer.cpp durable/processor/subscriptions.cpp)
kommander_module(durable_http USES common COLD
  ACTORS durable/admin/http_routes.cpp durable/admin/json.cpp durable/admin/query_json.cpp)
target_link_libraries(kommander_durable_http PRIVATE nlohmann_json::nlohmann_json)
kommander_module(durable_access USES common
  ACTORS durable/client/batcher_core.cpp durable/client/batcher_actor.cpp
         durable/client/wait_core.cpp durable/client/finder.cpp durable/spawn_durable.cpp)
kommander_module(durable_ops USES durable COLD
  ACTORS durable/admin/inspector_actor.cpp durable/permissions.cpp durable/redaction.cpp durable/admin/queries.cpp durable/admin/leftovers.cpp durable/admin/actor_view.cpp
         durable/admin/index_check.cpp durable/admin/locks.cpp durable/admin/metrics.cpp durable/admin/scans.cpp durable/release/release_watcher.cpp)
kommander_module(export USES node LINK ${kommander_rocksdb} COLD
  ACTORS export/changed_actors.cpp export/export_actors.cpp export/replayed_backup.cpp export/stored_types.cpp export/table_writer.cpp)
kommander_module(durable_kit USES durable PART_OF testing COLD
  ACTORS durable/testing/durable_cluster.cpp durable/testing/standalone_actor.cpp)
