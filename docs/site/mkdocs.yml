# The manual as a site. It needs Debian's mkdocs, mkdocs-material and python3-markdown-it.
#   mkdocs serve -f docs/site/mkdocs.yml    serves it at http://127.0.0.1:8000
#   mkdocs build -f docs/site/mkdocs.yml    writes it to build/manual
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
      - docs/guide/alternatives.md
      - docs/benchmarks.md
      - docs/reference/known-limits.md
      - docs/CHANGELOG.md
      - .github/SECURITY.md
  - Guide:
      - docs/guide/README.md
      - docs/guide/embedded.md
      - docs/guide/1_one_node.md
      - docs/guide/2_three_nodes.md
      - docs/guide/3_durable_actors.md
      - docs/guide/4_timers_and_messages.md
      - docs/guide/5_testing.md
      - docs/guide/6_state_machine.md
      - docs/guide/7_partitions.md
      - docs/guide/8_second_release.md
      - docs/guide/9_production.md
      - docs/guide/10_workflows.md
      - docs/guide/11_external_services.md
      - docs/guide/12_live_data.md
      - docs/guide/13_search.md
      - docs/guide/14_transactions.md
      - docs/guide/web_server.md
      - docs/guide/faq.md
      - Examples:
          - examples/README.md
          - examples/starter/README.md
          - examples/durable/README.md
  - Concepts:
      - docs/concepts/README.md
      - docs/concepts/replicated-log.md
      - docs/concepts/elections.md
      - docs/concepts/deduplication.md
      - docs/concepts/durable-actors.md
      - docs/concepts/members.md
      - docs/concepts/elastic-partitions.md
      - docs/concepts/glossary.md
  - Reference:
      - docs/reference/README.md
      - Your program:
          - docs/reference/installing.md
          - docs/reference/embedding.md
          - docs/reference/service.md
          - docs/reference/settings.md
          - docs/reference/advanced-settings.md
          - docs/reference/encoding.md
          - docs/reference/statuses.md
          - docs/reference/overload.md
          - docs/reference/erasure.md
          - docs/reference/wal.md
      - State machines:
          - docs/reference/state-machines.md
          - docs/reference/store.md
          - docs/reference/custom-state-machines.md
          - docs/reference/requests.md
          - docs/reference/sessions.md
          - docs/reference/examples.md
          - docs/reference/testing.md
          - docs/reference/versions.md
          - docs/reference/workers.md
          - docs/reference/following.md
          - docs/reference/time.md
      - Durable actors:
          - docs/reference/durable-actors.md
          - docs/reference/durable-messages.md
          - docs/reference/durable-transactions.md
          - docs/reference/durable-indexes.md
          - docs/reference/durable-unique-keys.md
          - docs/reference/durable-effects.md
          - docs/reference/durable-workflows.md
          - docs/reference/durable-http.md
          - docs/reference/durable-testing.md
          - docs/reference/durable-releases.md
          - docs/reference/durable-operations.md
          - docs/reference/durable-supervision.md
          - docs/reference/durable-tracing.md
      - Key-value store:
          - docs/reference/kv.md
          - docs/reference/kv-http.md
      - The cluster:
          - docs/reference/partitions.md
          - docs/reference/administration.md
          - docs/reference/http.md
          - docs/reference/http-routes.md
          - docs/reference/findings.md
          - docs/reference/metrics.md
      - Limits:
          - docs/reference/limits.md
          - docs/reference/limits/cluster.md
          - docs/reference/limits/connections.md
          - docs/reference/limits/durable-actors.md
          - docs/reference/limits/proposals.md
          - docs/reference/limits/store.md
      - Compatibility:
          - docs/reference/compatibility.md
          - docs/reference/caf-versions.md
          - docs/reference/original.md
  - Operations:
      - docs/operations/README.md
      - docs/operations/kommanderctl.md
      - docs/operations/kommanderctl-actors.md
      - Set up:
          - docs/operations/first-cluster.md
          - docs/operations/kubernetes.md
          - docs/operations/data-directory.md
          - docs/operations/sizing.md
          - docs/operations/discovery.md
          - docs/operations/caf-settings.md
      - Run:
          - docs/operations/console.md
          - docs/operations/alerts.md
          - docs/operations/members.md
          - docs/operations/maintenance.md
          - docs/operations/upgrade.md
          - docs/operations/backup.md
          - docs/operations/disaster-recovery.md
      - Security:
          - docs/operations/security.md
          - docs/operations/tls.md
          - docs/operations/certificates.md
          - docs/operations/credentials.md
          - docs/operations/permissions.md
      - Repair:
          - docs/operations/replace-a-node.md
          - docs/operations/full-disk.md
          - docs/operations/failed-store.md
          - docs/operations/replicas-differ.md
          - docs/operations/stuck-actor.md
          - docs/operations/wrong-clocks.md
          - docs/operations/rejected-connections.md
          - docs/operations/lost-majority.md
  - Internals:
      - docs/internals/README.md
      - .github/CONTRIBUTING.md
      - Engine:
          - actors/README.md
          - docs/internals/main-flows.md
          - docs/internals/formats.md
          - docs/internals/caf.md
          - docs/internals/routing.md
          - docs/internals/swim.md
          - docs/internals/coordinator.md
          - docs/internals/split-and-merge.md
          - docs/internals/erasure.md
      - Storage:
          - wal/README.md
          - docs/internals/wal.md
          - docs/internals/wal-segment.md
          - docs/internals/wal-rocksdb.md
          - docs/internals/store.md
          - docs/internals/class-machine.md
      - Network:
          - net/README.md
          - docs/internals/link-protocol.md
          - docs/internals/middleman.md
          - docs/internals/http-server.md
      - Durable actors:
          - docs/internals/durable-actors.md
          - docs/internals/durable-processor.md
          - docs/internals/durable-messages.md
          - docs/internals/durable-staging.md
          - docs/internals/durable-waits.md
          - docs/internals/durable-transactions.md
          - docs/internals/durable-indexes.md
      - Tests:
          - tests/README.md
          - docs/internals/writing-tests.md
          - docs/internals/stories.md
          - docs/internals/simulation.md
          - docs/internals/models.md
          - docs/internals/soak.md
          - docs/internals/running-benchmarks.md
