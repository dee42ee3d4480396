// The partition table, the partition detail page with its actions, and operations.
import {actionButton, actionCard, awaitOperation, riskOf} from './actions.js';
import {may, post, state, watch} from './api.js';
import {setQuery, h, linkTo} from './dom.js';
import * as format from './format.js';
import {gridCard} from './grid.js';
import {
  badge,
  button,
  card,
  choice,
  consoleLink,
  empty,
  facts,
  findingList,
  heading,
  healthOf,
  leaderOf,
  loaded,
  nameOf,
  nodeLink,
  paged,
  partitionLink,
  select,
  table,
} from './components.js';

export function partitionsView([id], query) {
  if (id) return partitionPage(id);
  const {partitions, members, operations, replication_factor: factor} = state.cluster;
  const [show, showButtons] = choice('show', 'Partitions to show', [
    ['all', 'All'],
    ['problems', 'With problems'],
  ]);
  const position = name => members.findIndex(x => nameOf(x) === name),
    host = position(query.node),
    leader = position(query.leader);
  const rows = [...partitions.id.keys()].filter(
    row =>
      (show === 'all' || ['warning', 'critical'].includes(healthOf(row)[0])) &&
      (host < 0 || partitions.replicas[row].includes(host)) &&
      (leader < 0 || partitions.leader[row] === leader) &&
      String(partitions.id[row]).startsWith(query.number ?? ''),
  );
  const byNode = (name, label, all, word) =>
    select(label, query[name] ?? '', [['', all], ...members.map(x => [nameOf(x), word + nameOf(x)])], value =>
      setQuery({[name]: value, page: null}),
    );
  return [
    heading([], 'Partitions', may('administer') && actionButton('Replication factor', replication(null, factor))),
    h(
      '.filters',
      showButtons,
      byNode('leader', 'Leader', 'Any leader', 'Led by '),
      byNode('node', 'Node with a replica', 'Any node', 'On '),
      h('input', {
        type: 'search',
        inputmode: 'numeric',
        placeholder: 'Number',
        'aria-label': 'Number of the partition',
        value: query.number ?? '',
        oninput: event => setQuery({number: event.target.value, page: null}),
      }),
    ),
    gridCard(format.pluralize(rows.length, 'partition'), rows),
    rows.length > 0 && card('partitions', null, null, partitionTable(rows, query)),
    operationCard(operations),
  ];
}

function partitionTable(rows, query) {
  const all = state.cluster.partitions;
  const orders = {
    id: all.id,
    health: all.health,
    size: all.state_bytes,
    log: all.log_bytes,
    load: all.rate,
    latency: all.p99_us,
    lag: all.lag,
  };
  const sort = Object.hasOwn(orders, query.sort) ? query.sort : 'id',
    values = orders[sort];
  const ascends = (sort === 'id') !== Boolean(query.reverse); // the largest come first
  const sorted = rows
    .slice()
    .sort(
      (x, y) =>
        (values[x] === null) - (values[y] === null) || (ascends ? values[x] - values[y] : values[y] - values[x]),
    );
  const sortable = (name, title, kind, cell) => ({
    title,
    class: kind,
    cell,
    head: h(
      'th',
      {scope: 'col', class: kind, 'aria-sort': name !== sort ? null : ascends ? 'ascending' : 'descending'},
      button(title, () => setQuery({sort: name, reverse: name === sort && !query.reverse ? 1 : null, page: null})),
    ),
  });
  const [shown, pager] = paged(sorted);
  return [
    table(
      '',
      [
        sortable('id', 'Id', 'name', row => [
          partitionLink(all.id[row]),
          all.id[row] === 0 && h('span.dim.wide', ' system'),
        ]),
        sortable('health', 'Health', '', row => badge(...healthOf(row))),
        {title: 'Leader', class: 'wide', cell: row => nodeLink(leaderOf(row))},
        {title: 'Voters', class: 'number wide', cell: voters},
        sortable('size', 'Size', 'number', row => format.size(all.state_bytes[row])),
        sortable('log', 'Log', 'number wide', row => format.size(all.log_bytes[row])),
        sortable('load', 'Load', 'number', row => format.rate(all.rate[row])),
        sortable('latency', 'p99', 'number wide', row => format.latency(all.p99_us[row])),
        sortable('lag', 'Lag', 'number', row => format.short(all.lag[row])),
      ],
      shown,
      row => all.id[row],
    ),
    pager,
  ];
}

function voters(row) {
  const {replicas, missing} = state.cluster.partitions;
  return `${replicas[row].length - missing[row].length} of ${replicas[row].length}`;
}

// -- one partition ----------------------------------------------------------------------------------------------------

function partitionPage(text) {
  const {partitions: all, findings, operations} = state.cluster,
    row = all.id.findIndex(x => String(x) === text),
    id = all.id[row];
  const breadcrumbs = [['Partitions', '#/partitions']];
  if (row < 0) return [heading(breadcrumbs, 'Partition ' + text), empty('The cluster has no partition with this number.')];
  const details = watch('/v1/partitions/' + id, 2),
    own = findings.filter(x => x.partitions.includes(id)),
    range = details.data?.range;
  return [
    heading(breadcrumbs, [h('span', 'Partition ' + id), badge(...healthOf(row))]),
    own.length > 0 && card('findings', 'What to do', null, findingList(own)),
    card(
      'facts',
      null,
      null,
      facts([
        ['Leader', nodeLink(leaderOf(row))],
        ['Voters', voters(row)],
        ['Failures it can take', all.tolerates[row] ?? 0],
        [
          'Key hashes',
          id === 0
            ? 'none: it stores the members and the map'
            : range
              ? range.map(format.number).join(' to ')
              : details.data
                ? 'none'
                : '–',
        ],
        ['State', details.data ? format.words(details.data.state) : '–'],
        ['Size', format.size(all.state_bytes[row])],
        ['Log', format.size(all.log_bytes[row])],
        ['Load', format.rate(all.rate[row])],
        ['Commit latency, p99', format.latency(all.p99_us[row])],
        ['Lag', format.short(all.lag[row])],
      ]),
    ),
    card('replicas', 'Replicas', null, loaded(details, replicaTable)),
    operationCard(operations.filter(x => id !== 0 && (x.source === id || x.target === id))),
    may('administer') && details.data && partitionActions(details.data, row),
    details.data &&
      card(
        'events',
        'Events',
        null,
        details.data.events.length === 0
          ? empty('This node has noticed no event.')
          : table(
              'events',
              [
                {title: 'Time', class: 'narrow', cell: x => format.dateTime(x.time_ms)},
                {title: 'Event', class: 'text', cell: x => x.text},
              ],
              details.data.events,
            ),
      ),
  ];
}

function replicaTable({members}) {
  const leader = members.find(x => x.role === 'leader');
  const problem = x => x.failure || x.quarantine_reason || leader?.peers.find(peer => peer.peer === x.node)?.problem;
  const index = name => ({title: format.words(name), class: 'number', cell: x => format.number(x[name])});
  return table(
    'stacked',
    [
      {title: 'Node', class: 'name', cell: x => nodeLink(x.node)},
      {
        title: 'Role',
        class: 'health',
        cell: x =>
          !x.role
            ? badge('critical', 'No response')
            : problem(x)
              ? badge('warning', format.words(x.role))
              : format.words(x.role),
      },
      ...['term', 'last', 'commit', 'applied'].map(index),
      {
        title: 'Lag',
        class: 'number',
        cell: x => format.number(x === leader ? 0 : leader?.peers.find(peer => peer.peer === x.node)?.lag),
      },
      members.some(problem) && {title: 'Problem', class: 'text', cell: problem},
    ].filter(Boolean),
    members,
    x => x.node,
  );
}

/** Submits a partition map change and waits for it to finish. Throws if it fails or is cancelled. */
async function change(path, body, progress) {
  const accepted = await post(path, body);
  const end = accepted.operation > 0 ? await awaitOperation(accepted.operation, progress) : {phase: 'done'};
  if (end.phase !== 'done')
    throw new Error(`Operation ${accepted.operation} has ended as "${end.phase}". ${end.reason}`);
  return {...accepted, ...end};
}

function replication(id, factor) {
  return {
    title: `Replicas of ${id === null ? 'all partitions' : 'partition ' + id}`,
    verb: 'Set',
    fields: [
      {
        name: 'factor',
        label: `Number of replicas (0: ${id === null ? 'one on each member' : 'the default of the cluster'})`,
        type: 'number',
        value: String(factor),
      },
    ],
    risk: async ({factor}) => riskOf('replication', {partition: id, factor}),
    async run({factor}) {
      await post(id === null ? '/v1/replication-factor' : `/v1/partitions/${id}/replication-factor`, {
        factor: Number(factor),
      });
      return 'The cluster has stored the number. Partitions show "Changing" while their replicas move.';
    },
  };
}

function partitionActions({id, range, replication_factor: factor}, row) {
  const {members, node, partitions: all} = state.cluster,
    path = `/v1/partitions/${id}/`,
    name = 'partition ' + id;
  const hosts = all.replicas[row].map(i => members[i]).filter(Boolean),
    others = hosts.map(nameOf).filter(x => x !== leaderOf(row));
  const transfer = {
    title: `Transfer the leadership of ${name}`,
    verb: 'Transfer',
    fields: [{name: 'target', label: 'New leader', options: others.map(x => [x, x])}],
    risk: ({target}) => riskOf('transfer', {partition: id, member: target}),
    run: async ({target}) => {
      await post(path + 'transfer', {target});
      return `${target} leads ${name}.`;
    },
  };
  const split = {
    title: `Split ${name}`,
    verb: 'Split',
    risk: () => riskOf('split', {partition: id}),
    run: async (_, progress) =>
      `Partition ${(await change(path + 'split', range ? {} : {unrouted: true}, progress)).partition} has taken a part of ${name}.`,
  };
  const merge = {
    title: `Merge another partition into ${name}`,
    verb: 'Merge',
    fields: [{name: 'source', label: 'Number of the source partition', type: 'number'}],
    risk: async ({source}) =>
      source
        ? riskOf('merge', {partition: id, source})
        : Promise.reject(new Error('Enter the number of a partition with adjacent keys.')),
    run: async ({source}, progress) => {
      await change(path + 'merge', {source: Number(source)}, progress);
      return `Partition ${id} has the data of partition ${source}.`;
    },
  };
  const reseed = {
    title: `Reseed the replica of ${name} on ${node}`,
    verb: 'Reseed',
    risk: () => riskOf('reseed', {partition: id}),
    run: async () =>
      (await post(path + 'reseed')).code === 'pending'
        ? `The reseed continues. A finding shows it until its end.`
        : `${node} has the state of the leader.`,
  };
  const remove = {
    title: `Remove ${name} with its data`,
    verb: 'Remove',
    risk: () => riskOf('remove_partition', {partition: id}),
    after: () => (location.hash = linkTo(['partitions'])),
    run: async (_, progress) => {
      await change(path + 'remove', {allow_unowned_range: true}, progress);
      return `Partition ${id} is removed.`;
    },
  };
  const elsewhere = hosts.filter(x => nameOf(x) !== node && x.http_address).map(x => [' ', consoleLink(x, nameOf(x))]);
  return actionCard(
    [
      others.length > 0 && ['Transfer leadership', 'Another voter leads the partition.', transfer],
      id !== 0 && ['Split', 'A new partition takes half of the keys.', split],
      id !== 0 && ['Merge', 'This partition takes the data of another one.', merge],
      id !== 0 && ['Replicas', 'Sets the number of replicas.', replication(id, factor)],
    ],
    [
      id !== 0 && [
        'Reseed',
        [
          `The leader's state replaces that of ${node}.`,
          elsewhere.length > 0 && [' For another replica, open its console:', elsewhere],
        ],
        reseed,
      ],
      id !== 0 && ['Remove', 'Deletes the partition and its data on all nodes.', remove],
    ],
  );
}

// -- operations -------------------------------------------------------------------------------------------------------

export function operationCard(operations) {
  const shown = operations
    .slice()
    .sort((x, y) => x.over - y.over || y.id - x.id)
    .slice(0, 20);
  const tone = x => (!x.over ? 'notice' : ({done: 'good', failed: 'critical'}[x.phase] ?? 'unknown'));
  const cancel = ({id, kind}) => ({
    title: `Cancel operation ${id}`,
    verb: 'Cancel the ' + kind,
    risk: () => riskOf('cancel', {operation: id}),
    async run(_, progress) {
      await post(`/v1/operations/${id}/cancel`);
      const {phase} = await awaitOperation(id, progress);
      if (phase === 'done') throw new Error(`The ${kind} was complete before the cancellation.`);
      return `The ${kind} is rolled back.`;
    },
  });
  const mayCancel = x => may('administer') && ['copying', 'fencing'].includes(x.phase);
  return (
    shown.length > 0 &&
    card(
      'operations',
      'Operations',
      null,
      table(
        'stacked',
        [
          {
            title: 'Operation',
            class: 'name',
            cell: x => [format.words(x.kind), h('span.dim', ` no. ${x.id}`, x.automatic && ', automatic')],
          },
          {title: 'Phase', class: 'health', cell: x => badge(tone(x), format.words(x.phase))},
          {
            title: 'Partitions',
            cell: x => [x.source, x.target].filter(Boolean).map((id, i) => [i > 0 && ' → ', partitionLink(id)]),
          },
          shown.some(x => x.reason) && {title: 'Reason', class: 'text', cell: x => x.reason},
          shown.some(mayCancel) && {
            title: 'Action',
            class: 'number',
            cell: x => mayCancel(x) && actionButton('Cancel', cancel(x)),
          },
        ].filter(Boolean),
        shown,
        x => x.id,
      ),
    )
  );
}
