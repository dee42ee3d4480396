// The node list, and the node detail page with its actions.
import {actionButton, actionCard, riskOf} from './actions.js';
import {may, post, state, watch} from './api.js';
import {h, linkTo, queryOf} from './dom.js';
import {eventTable} from './events.js';
import * as format from './format.js';
import {gridCard} from './grid.js';
import {
  badge,
  card,
  consoleLink,
  empty,
  facts,
  findingList,
  heading,
  loaded,
  nameOf,
  nodeLink,
  since,
  table,
} from './components.js';

export function nodesView([name]) {
  if (!name) return [heading([], 'Nodes'), card('nodes', null, null, nodeTable())];
  const member = state.cluster.members.find(x => nameOf(x) === name);
  return member
    ? nodePage(member)
    : [heading([['Nodes', '#/nodes']], name), empty('The cluster has no member of this name.')];
}

function healthBadge(member) {
  if (member.health === 'down') return badge('critical', 'Down');
  if (member.health !== 'up') return badge('warning', member.health === 'empty' ? 'New disk' : 'Silent');
  if (member.disk?.full) return badge('critical', 'Disk full');
  if (member.severity === 'critical' || member.severity === 'warning') return badge(member.severity, 'Needs attention');
  if (member.maintenance) return badge('notice', 'Maintenance');
  return member.role === 'learner' || member.role === 'leaving'
    ? badge('notice', member.role === 'learner' ? 'Joining' : 'Leaving')
    : badge('good', 'Up');
}

const uptime = member =>
  member.health === 'up'
    ? format.duration(member.uptime_ms)
    : member.down_since_ms
      ? `${member.health} ${since(member.down_since_ms)}`
      : `no contact since the start of ${state.cluster.node}`;

function diskMeter({disk}) {
  if (!disk) return '–';
  const share = 1 - disk.free_bytes / disk.bytes;
  return h(
    '.disk',
    {title: `${format.size(disk.used_bytes)} of ${format.size(disk.bytes)} are used`},
    h('progress', {
      class: disk.full ? 'critical' : share >= 0.8 && 'warning',
      value: share.toFixed(3),
      'aria-label': 'Used part of the disk',
    }),
    h('span', format.size(disk.free_bytes), ' free'),
  );
}

export function nodeTable() {
  const {members} = state.cluster;
  return table(
    'stacked',
    [
      {title: 'Node', class: 'name', cell: x => nodeLink(nameOf(x))},
      {title: 'Health', class: 'health', cell: healthBadge},
      {title: 'Uptime', cell: uptime},
      {title: 'Disk', cell: diskMeter},
      members.some(x => x.zone) && {title: 'Zone', class: 'wide', cell: x => x.zone || '–'},
      members.some(x => x.read_only) && {title: 'Role', cell: x => (x.read_only ? 'read-only' : x.role)},
      members.some(x => x.release) && {title: 'Release', cell: x => x.release ?? '–'},
      {title: 'Version', class: 'wide', cell: x => x.version ?? '–'},
      {title: 'Address', class: 'wide', cell: x => x.address},
      {
        title: 'Leads',
        class: 'number',
        cell: x => [format.number(x.leads), h('span.dim', ' of ', format.number(x.replicas))],
      },
      {title: 'Load', class: 'number', cell: x => format.rate(x.rate)},
    ].filter(Boolean),
    members,
    nameOf,
  );
}

function nodePage(member) {
  const {cluster} = state,
    name = nameOf(member),
    position = cluster.members.indexOf(member);
  const findings = cluster.findings.filter(x => x.node === name);
  const status = member.health === 'up' && watch('/v1/status' + queryOf({node: name, partition: 0}), 3).data;
  const canStop = {title: `Can ${name} stop?`, risk: () => riskOf('stop', {member: name})};
  return [
    heading([['Nodes', '#/nodes']], [h('span', name), healthBadge(member)], actionButton('Can it stop?', canStop)),
    findings.length > 0 && card('findings', 'What to do', null, findingList(findings)),
    card(
      'facts',
      null,
      null,
      facts([
        ['Uptime', uptime(member)],
        member.release && ['Application release', member.release],
        ['Version', member.version ?? '–'],
        ['Role', format.words(member.role)],
        ['Zone', member.zone || '–'],
        ['Disk', diskMeter(member)],
        member.disk && ['Size of the disk', format.size(member.disk.bytes)],
        [
          'Replicas',
          h('a', {href: linkTo(['partitions'], {node: name})}, format.pluralize(member.replicas, 'partition')),
        ],
        ['Leads', h('a', {href: linkTo(['partitions'], {leader: name})}, format.pluralize(member.leads, 'partition'))],
        ['Load', format.rate(member.rate)],
        ['Pending proposals', format.number(status?.queued_entries)],
        ['Waiting for the disk', format.size(status?.wal_queue_bytes)],
        ['No connection to', status ? status.disconnected.join(', ') || 'none' : '–'],
        ['Address', member.address],
        ['Client port', member.client_address ?? '–'],
        [
          'Console',
          name === cluster.node ? 'this one' : member.http_address ? consoleLink(member, member.http_address) : '–',
        ],
      ]),
    ),
    gridCard(
      'Its partitions',
      [...cluster.partitions.id.keys()].filter(row => cluster.partitions.replicas[row].includes(position)),
    ),
    may('administer') && nodeActions(member),
    card(
      'events',
      'Events',
      null,
      loaded(watch('/v1/timeline', 2), ({events}) => eventTable(events.filter(x => x.node === name).slice(0, 20))),
    ),
  ];
}

function nodeActions(member) {
  const name = nameOf(member);
  const action = (kind, title, verb, path, body, report) => ({
    title,
    verb,
    risk: () => riskOf(kind, {member: name}),
    run: async () => report(await post(`/v1/members/${encodeURIComponent(name)}/${path}`, body)),
  });
  return actionCard(
    [
      member.maintenance
        ? [
            'End maintenance',
            'The node may lead partitions again.',
            action(
              'end_maintenance',
              `End the maintenance of ${name}`,
              'End maintenance',
              'maintenance',
              {on: false},
              () => `The maintenance of ${name} has ended.`,
            ),
          ]
        : [
            'Begin maintenance',
            'The node leads no partition until you end it. Use it before a restart.',
            action(
              'maintenance',
              `Begin the maintenance of ${name}`,
              'Begin maintenance',
              'maintenance',
              {on: true},
              () => `${name} is in maintenance.`,
            ),
          ],
      [
        'Drain',
        'Other nodes take its leaderships, once.',
        action(
          'drain',
          `Drain ${name}`,
          'Drain',
          'drain',
          {},
          x => `${name} has transferred ${format.pluralize(x.transferred, 'leadership')}.`,
        ),
      ],
    ],
    [
      [
        'Remove',
        'The node leaves the cluster permanently.',
        {
          ...action(
            'remove_member',
            `Remove ${name} from the cluster`,
            'Remove',
            'remove',
            {},
            () => `${name} is no longer a member. To let it join again, run: kommanderctl member admit ${name}`,
          ),
          after: () => (location.hash = '#/nodes'),
        },
      ],
    ],
  );
}
