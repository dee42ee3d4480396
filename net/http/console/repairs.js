// Repairs of a durable actor, and the suspension of a type.
import {actionCard, riskOfWrite} from './actions.js';
import {fetchJson, may} from './api.js';
import {queryOf} from './dom.js';
import * as format from './format.js';

// `crypto.randomUUID` needs HTTPS.
const randomKey = () => 'console-' + crypto.getRandomValues(new BigUint64Array(1))[0].toString(16);
const jsonField = label => ({name: 'body', label, value: '{}', lines: 5});

/** Fields other than `body` and `key` become query parameters. A repair with `risks` is destructive. */
const repairs = (isType, version) => ({
  suspend: {
    effect: 'No more code runs. Requests fail; messages, timers and effects wait, and nothing is lost.',
    fields: [{name: 'reason', label: 'Reason, which callers see'}],
    risks: isType && ['This affects every actor of the type.'],
  },
  resume: {
    effect: isType
      ? 'The type and its handlers run again. Individually suspended actors stay suspended.'
      : 'The actor runs again, unless its type is suspended. Waiting messages arrive within 10 s.',
  },
  send: !isType && {
    effect: "A handler runs ahead of the actor's queue, even if the outbox is full.",
    fields: [
      {name: 'message', label: 'Message type'},
      jsonField('Message, as JSON'),
      {name: 'key', label: 'Idempotency key', value: randomKey()},
      {name: 'force', label: 'If the actor is suspended', options: Object.entries({false: 'Fail', true: 'Run anyway'})},
    ],
    report: ({response}) => 'The handler has run.\n' + (response === null ? '' : JSON.stringify(response, null, 2)),
  },
  set: version && {
    effect: 'The given fields are overwritten, unless the state has changed since this page showed it.',
    fields: [jsonField('Fields to overwrite, as JSON')],
    query: {version},
    risks: ["No handler runs, so nothing checks the application's rules."],
  },
  destroy: !isType && {
    effect: 'The state, tables and timers are deleted permanently.',
    query: {version},
    risks: ['The next message starts a new actor.'],
  },
  purge: !isType && {
    effect: 'Up to 1,000 outgoing messages are discarded, oldest first.',
    fields: [{name: 'receiver', label: 'Only those to TYPE/NAME (optional)'}],
    query: {limit: 1000},
    risks: ['No actor learns of it. A transfer that has left its sender may never arrive.'],
    report: ({possibly_delivered: all, has_more: hasMore}) =>
      `Purged ${format.pluralize(all.length, 'message')}${hasMore ? '; more remain' : ''}.` +
      (all.length > 0 ? ' Each is possibly delivered. Copy this list, which is the only record:\n' : '') +
      all.map(x => JSON.stringify(x)).join('\n'),
  },
});

/** `target`: [type] or [type, name]. `version`: that of the state on display, if it is known. */
export function repairCard(target, version) {
  const row = ([kind, {effect, fields, query, risks, report}]) => {
    const verb = format.words(kind);
    const run = async ({body, key, ...options}) => {
      const path = `/v1/actor-repairs/${kind}/${target.map(encodeURIComponent).join('/')}`;
      const headers = key ? {'Idempotency-Key': key} : {};
      const result = await fetchJson(path + queryOf({...query, ...options}), {method: 'POST', body, headers});
      return report?.(result) ?? '';
    };
    const risk = () => (risks ? riskOfWrite(effect, kind, risks) : riskOfWrite(effect));
    return [verb, effect, {title: `${verb}: ${target.join(' ')}`, verb, fields, risk, run}];
  };
  const all = Object.entries(repairs(target.length === 1, version));
  const rows = isDestructive => all.filter(([, x]) => x && Boolean(x.risks) === isDestructive).map(row);
  return may('administer') && actionCard(rows(false), rows(true));
}
