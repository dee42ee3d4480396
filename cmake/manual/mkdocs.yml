# The manual as a site. It needs Debian's mkdocs, mkdocs-material and python3-markdown-it.
#   mkdocs serve -f cmake/manual/mkdocs.yml    serves it at http://127.0.0.1:8000
#   mkdocs build -f cmake/manual/mkdocs.yml    writes it to build/manual
site_name: Kommander for CAF
strict: true
docs_dir: assets # hooks.py adds the pages
site_dir: ../../build/manual
use_directory_urls: false
hooks: [hooks.py]
extra_css: [manual.css]

theme:
  name: material
  font: false # the site loads nothing from other hosts
  features: [navigation.tabs, navigation.tabs.sticky, search.highlight]

plugins:
  - search:
      separator: '[\s\-,:=()<>/"]+|\.(?!\d)' # finds wait_for in ctx.wait_for(…)

# Every page, by its path from the top of the project.
nav:
  - Home:
      - README.md
      - examples/guide/alternatives.md
      - include/reference/known-limits.md
      - .github/CHANGELOG.md
      - .github/SECURITY.md
  - Tutorial:
      - examples/guide/README.md
      - examples/guide/1_one_node.md
      - examples/guide/2_three_nodes.md
      - examples/guide/3_durable_actors.md
      - examples/guide/4_timers_and_messages.md
      - examples/guide/5_testing.md
      - examples/guide/6_state_machine.md
      - examples/guide/7_partitions.md
      - examples/guide/8_second_release.md
      - examples/guide/9_production.md
      - examples/guide/10_workflows.md
      - examples/guide/11_external_services.md
      - examples/guide/12_live_data.md
      - examples/guide/13_search.md
      - examples/guide/14_transactions.md
  - How-to:
      - include/reference/installing.md
      - examples/starter/README.md
      - examples/durable/README.md
      - examples/guide/faq.md
      - Your program:
          - include/reference/service.md
          - include/reference/embedding.md
          - include/reference/http-routes.md
          - include/reference/overload.md
          - include/reference/erasure.md
      - Durable actors:
          - examples/guide/web_server.md
          - include/reference/durable-testing.md
          - include/reference/durable-releases.md
          - include/reference/durable-operations.md
          - include/reference/durable-supervision.md
          - include/reference/durable-tracing.md
      - State machines:
          - include/reference/examples.md
          - include/reference/testing.md
          - include/reference/versions.md
          - include/reference/workers.md
          - include/reference/following.md
  - Concepts:
      - examples/guide/concepts/README.md
      - examples/guide/concepts/replicated-log.md
      - examples/guide/concepts/elections.md
      - examples/guide/concepts/deduplication.md
      - examples/guide/concepts/durable-actors.md
      - examples/guide/concepts/members.md
      - examples/guide/concepts/elastic-partitions.md
      - actors/design/glossary.md
  - Reference:
      - include/reference/README.md
      - Durable actors:
          - include/reference/durable-actors.md
          - include/reference/durable-messages.md
          - include/reference/durable-transactions.md
          - include/reference/durable-indexes.md
          - include/reference/durable-unique-keys.md
          - include/reference/durable-effects.md
          - include/reference/durable-workflows.md
          - include/reference/durable-http.md
          - include/reference/encoding.md
      - State machines:
          - include/reference/state-machines.md
          - include/reference/store.md
          - include/reference/requests.md
          - include/reference/sessions.md
          - include/reference/time.md
      - Key-value store:
          - include/reference/kv.md
          - include/reference/kv-http.md
      - The cluster:
          - include/reference/settings.md
          - include/reference/advanced-settings.md
          - include/reference/partitions.md
          - include/reference/administration.md
          - include/reference/http.md
          - include/reference/statuses.md
          - include/reference/findings.md
          - include/reference/metrics.md
      - Limits:
          - include/reference/limits.md
          - include/reference/limits/durable-actors.md
          - include/reference/limits/proposals.md
          - include/reference/limits/cluster.md
          - include/reference/limits/connections.md
          - include/reference/limits/store.md
      - Compatibility:
          - include/reference/compatibility.md
          - include/reference/caf-versions.md
          - include/reference/original-names.md
          - include/reference/original-iraft.md
          - include/reference/original-settings.md
  - Operations:
      - examples/server/README.md
      - Set up:
          - examples/server/handbook/first-cluster.md
          - examples/server/handbook/kubernetes.md
          - examples/server/handbook/data-directory.md
          - examples/server/handbook/sizing.md
      - Run:
          - examples/server/handbook/console.md
          - examples/server/handbook/alerts.md
          - examples/server/handbook/members.md
          - examples/server/handbook/maintenance.md
          - examples/server/handbook/upgrade.md
          - examples/server/handbook/backup.md
          - examples/server/handbook/disaster-recovery.md
          - examples/server/handbook/credentials.md
          - examples/server/handbook/certificates.md
      - Repair:
          - examples/server/handbook/replace-a-node.md
          - examples/server/handbook/full-disk.md
          - examples/server/handbook/failed-store.md
          - examples/server/handbook/replicas-differ.md
          - examples/server/handbook/stuck-actor.md
          - examples/server/handbook/wrong-clocks.md
          - examples/server/handbook/lost-majority.md
      - kommanderctl:
          - examples/ctl/README.md
          - examples/ctl/store.md
          - examples/ctl/actors.md
          - examples/ctl/find.md
          - examples/ctl/export.md
          - examples/ctl/send-all.md
      - Network and security:
          - net/security.md
          - net/tls.md
          - net/permissions.md
          - net/discovery.md
          - net/caf-settings.md
  - Internals:
      - .github/CONTRIBUTING.md
      - Engine:
          - actors/README.md
          - actors/design/main-flows.md
          - actors/design/formats.md
          - actors/caf/README.md
          - actors/routing/README.md
          - actors/coordinator/README.md
          - actors/coordinator/split_merge/protocol.md
          - actors/swim/README.md
          - actors/store/README.md
          - actors/node/erasure.md
      - Durable actors:
          - actors/durable/README.md
          - actors/durable/messages.md
          - actors/durable/waits.md
          - actors/durable/processor.md
          - actors/durable/staging.md
          - actors/durable/index/README.md
          - actors/durable/index/unique-keys.md
          - actors/durable/transaction/README.md
          - actors/durable/client/README.md
      - Write-ahead log:
          - wal/README.md
          - wal/segment/README.md
          - wal/rocksdb/README.md
      - Network:
          - net/README.md
          - net/middleman/README.md
          - net/http/README.md
      - Benchmarks:
          - tests/bench/README.md
          - tests/bench/durable.md
          - tests/bench/store.md
          - tests/bench/results.md
          - tests/bench/scaling.md
          - tests/bench/optimizations.md
      - Tests:
          - tests/README.md
          - tests/writing.md
          - tests/stories/README.md
          - tests/sim/README.md
          - tests/model/README.md
          - tests/model/processor.md
          - tests/model/messages.md
          - tests/model/transactions.md
          - tests/failures/README.md
          - tests/process/soak/README.md
          - tests/project/kubernetes/README.md
