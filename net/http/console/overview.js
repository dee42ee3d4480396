// The landing page: is the cluster working, how many failures can it tolerate, and what must the operator do?
import {state} from './api.js';
import {chartCard} from './charts.js';
import {h} from './dom.js';
import * as format from './format.js';
import {gridCard} from './grid.js';
import {nodeTable} from './nodes.js';
import {operationCard} from './partitions.js';
import {card, findingList, icon, table, typeLink} from './components.js';

const clusterStates = {
  healthy: ['good', 'Healthy'],
  degraded: ['warning', 'Degraded'],
  partly_down: ['critical', 'Partly down'],
  down: ['critical', 'Down'],
  no_cluster: ['critical', 'No cluster'],
};

/** Returns [tone, label]. */
export const clusterHealth = () => clusterStates[state.cluster.summary.state];

export function overview() {
  const {findings, members, partitions, metrics, operations} = state.cluster;
  return [
    verdict(),
    findings.length > 0 && card('findings', 'What to do', null, findingList(findings)),
    members.length > 0 && [
      card('nodes', 'Nodes', null, nodeTable()),
      chartCard(),
      gridCard('Partitions', [...partitions.id.keys()]),
      operationCard(operations.filter(x => !x.over)),
    ],
    metrics.filter(x => x.rows.length > 0).map(metricsCard),
  ];
}

function verdict() {
  const {summary, findings, versions, node} = state.cluster,
    [tone] = clusterHealth();
  const stat = (id, tone, name, value, text) =>
    h('.stat', {id, class: tone}, h('h2', name), h('strong', value), h('p', tone && icon(tone), text));
  const partitions =
    summary.unavailable > 0
      ? ['critical', `${format.number(summary.unavailable)} without writes`]
      : summary.degraded > 0
        ? ['warning', `${format.number(summary.degraded)} degraded`]
        : ['', summary.moving > 0 ? `${format.number(summary.moving)} changing` : 'All are healthy'];
  const down = summary.members - summary.members_up;
  return h(
    'section.card.verdict',
    {id: 'verdict', class: tone},
    h(
      '.headline',
      icon(state.isStale ? 'unknown' : tone),
      h(
        'div',
        h('h1', state.isStale && 'Last known: ', summary.headline),
        h(
          'p',
          findings.length === 0 && !state.isStale && 'There is nothing to do. ',
          `Seen from ${node}`,
          versions.length > 0 && `, ${versions.length > 1 ? 'versions' : 'version'} ${versions.join(' and ')}`,
          '.',
        ),
      ),
    ),
    summary.members > 0 &&
      h(
        '.stats',
        stat(
          'tolerance',
          summary.tolerates === null ? 'critical' : summary.tolerates === 0 && summary.members > 1 ? 'warning' : '',
          'Failures it can take',
          summary.tolerates ?? 0,
          summary.tolerance.replace(/\.$/, ''),
        ),
        stat(
          'nodes-up',
          down > 0 && (summary.unavailable > 0 ? 'critical' : 'warning'),
          'Nodes up',
          [summary.members_up, h('small', ' of ', summary.members)],
          down > 0 ? `${down} ${down === 1 ? 'is' : 'are'} missing` : 'All respond',
        ),
        stat(
          'writable',
          partitions[0],
          'Writable partitions',
          [
            format.number(summary.partitions - summary.unavailable),
            h('small', ' of ', format.number(summary.partitions)),
          ],
          partitions[1],
        ),
      ),
  );
}

/** A table of application metrics, summed over the members. */
function metricsCard({name, label, columns, rows}) {
  const isByType = ['durable', 'workflow'].includes(name);
  return card(
    'metrics-' + name,
    `Metrics of "${name}"`,
    null,
    table(
      'stacked',
      [
        {title: format.words(label), class: 'name', cell: row => (isByType ? typeLink(row.key) : row.key)},
        ...columns.map((x, i) => ({
          title: format.words(x.name.replace(/_total$/, '')),
          help: x.help,
          class: 'number',
          cell: row => format.number(row.values[i]),
        })),
      ],
      rows,
      row => row.key,
    ),
  );
}
