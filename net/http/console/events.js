// Events observed by this node, merged with the audit lines of all members.
import {may, watch} from './api.js';
import {setQuery, h} from './dom.js';
import * as format from './format.js';
import {badge, card, choice, empty, heading, loaded, nodeLink, note, paged, partitionLink, table} from './components.js';

export function eventsView(_, query) {
  const readsAudit = may('administer');
  const [show, buttons] = choice('show', 'Events to show', [
    ['all', 'All'],
    ['problems', 'Problems'],
    ...(readsAudit ? [['audit', 'Audit']] : []),
  ]);
  const audit = readsAudit ? watch('/v1/audit', 5) : {},
    search = (query.text ?? '').toLowerCase();
  const matches = x =>
    (show === 'all' ||
      (show === 'audit' ? x.kind === 'audit' : x.severity === 'warning' || x.severity === 'critical')) &&
    [x.text, x.node, x.caller].join(' ').toLowerCase().includes(search);
  return [
    heading([], 'Events'),
    h(
      '.filters',
      buttons,
      h('input', {
        type: 'search',
        placeholder: 'Search',
        'aria-label': 'Text in the event',
        value: query.text ?? '',
        oninput: event => setQuery({text: event.target.value, page: null}),
      }),
    ),
    audit.error && note('warning', 'The audit lines are missing or old. ', audit.error.message),
    audit.data?.missing.length > 0 &&
      note('warning', `The list lacks the audit lines of nodes that do not respond: ${audit.data.missing.join(', ')}.`),
    card(
      'events',
      null,
      null,
      loaded(watch('/v1/timeline', 2), ({events}) => {
        const [shown, pager] = paged(
          [...events, ...(audit.data?.lines ?? []).map(auditEvent)].filter(matches).sort((x, y) => y.time_ms - x.time_ms),
        );
        return [eventTable(shown), pager];
      }),
    ),
    h(
      'p.dim',
      'A node keeps only its recent events, and loses them at a restart. Its log has all findings and audit lines.',
      !readsAudit && ' The console shows audit lines only with the permission "administer".',
    ),
  ];
}

const auditEvent = x => ({
  time_ms: x.time_ms,
  kind: 'audit',
  severity: x.rejected ? 'warning' : 'notice',
  node: x.node,
  partition: null,
  text: `${x.request}: ${x.result}`,
  caller: `${x.credential.replace(/^\*/, '')} at ${x.address}`,
});

const words = {good: 'Resolved', notice: 'Notice', warning: 'Warning', critical: 'Critical'};

export function eventTable(events) {
  const kind = x =>
    x.kind !== 'audit'
      ? badge(x.severity, words[x.severity])
      : x.severity === 'warning'
        ? badge('warning', 'Rejected')
        : h('span.badge.unknown', 'Audit');
  return events.length === 0
    ? empty('There are no events to show.')
    : table(
        'events',
        [
          {
            title: 'Time',
            class: 'narrow',
            cell: x => h('time', {title: new Date(x.time_ms).toISOString()}, format.dateTime(x.time_ms)),
          },
          {title: 'Kind', class: 'narrow', cell: kind},
          {title: 'Event', class: 'text', cell: x => [x.text, x.caller && h('span.dim', ' · ', x.caller)]},
          {
            title: 'Place',
            class: 'wide',
            cell: x =>
              h(
                '.links',
                x.node && nodeLink(x.node),
                x.partition !== null && partitionLink(x.partition, 'partition ' + x.partition),
              ),
          },
        ],
        events,
      );
}
