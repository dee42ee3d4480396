// Repairs of a durable actor and of its problems, and the suspension of a type.
import {actionButton, actionCard, riskOfWrite} from './actions.js';
import {fetchJson, may, post} from './api.js';
import {h, queryOf} from './dom.js';
import * as format from './format.js';
import {textOf} from './components.js';

// `crypto.randomUUID` needs HTTPS.
const randomKey = () => 'console-' + crypto.getRandomValues(new BigUint64Array(1))[0].toString(16);
// By actor. An operator closes the dialog to check an unknown outcome, and the retry still needs the same key.
const undecidedKeys = new Map();
const jsonField = (label, value = '{}') => ({name: 'body', label, value, lines: 8});
const crashRisk = 'If a handler has crashed or hung and its cause remains, it can take down each node once more.';

/** A choice among [name, text, template], and the JSON field that it fills. */
function templateFields(name, label, jsonLabel, options) {
  const fills = chosen => ({body: format.json(options.find(([value]) => value === chosen)[2], 0)});
  return [{name, label, options, fills}, jsonField(jsonLabel, fills(options[0][0]).body)];
}

function messageFields({messages}) {
  const options = messages.map(x => [
    x.message,
    x.message + (x.status === 'read' ? ' (only reads)' : ''),
    x.content ?? {},
  ]);
  return options.length > 0
    ? templateFields('message', 'Message', 'Its fields, as JSON', [['', 'Choose …', {}], ...options])
    : [{name: 'message', label: 'Message'}, jsonField('Its fields, as JSON')];
}

/** One field at a time, so that the others never pass through the browser's numbers and strings. */
function stateFields({state, sections}) {
  const options = Object.entries(state ?? {})
    .filter(([name]) => !sections.some(x => x.name === 'table:' + name))
    .map(([name, value]) => [name, name, {[name]: value}]);
  return options.length > 0
    ? templateFields('field', 'Field', 'New value, as JSON', options)
    : [jsonField('Fields to overwrite, as JSON')];
}

/** Fields other than `body`, `field` and `key` become query parameters. A repair with `risks` is destructive. */
const repairs = (isType, actor, key) => ({
  suspend: {
    effect: 'No more code runs. Requests fail; messages, timers and effects wait, and nothing is lost.',
    fields: [{name: 'reason', label: 'Reason, which callers see'}],
    risks: isType && ['This affects every actor of the type.'],
  },
  resume: {
    effect: isType
      ? 'The type and its handlers run again. Individually suspended actors stay suspended.'
      : 'The actor runs again, unless its type is suspended. Waiting messages arrive within 10 s.',
    warnings: [crashRisk],
  },
  send: actor.messages && {
    label: 'Send a message',
    effect: 'The actor handles a message of your choice, ahead of its queue.',
    warnings: ['Unless the message only reads, its changes, messages and effects cannot be undone.'],
    fields: [
      ...messageFields(actor),
      {name: 'key', label: 'Idempotency key, which makes a retry safe', value: key},
      ...(actor.sections?.some(x => x.name === 'suspensions' && x.items.length === 0)
        ? []
        : [
            {
              name: 'force',
              label: 'If the actor is suspended',
              options: Object.entries({false: 'Fail', true: 'Run anyway'}),
            },
          ]),
    ],
    report: ({response = null, reason = ''}) =>
      'The handler has run.\n' + (response === null ? reason : format.json(response)),
  },
  set: actor.version && {
    label: 'Set the state',
    effect: 'The given fields are overwritten, unless the state has changed since this page showed it.',
    fields: stateFields(actor),
    query: {version: actor.version},
    risks: ["No handler runs, so nothing checks the application's rules."],
  },
  destroy: !isType && {
    effect: 'The state, tables and timers are deleted permanently.',
    query: {version: actor.version},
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

/** Returns the actions by kind. `target`: [type] or [type, name]. `actor`: the view on display, and `messages`. */
export function repairActions(target, actor = {}) {
  const id = target.map(encodeURIComponent).join('/');
  const absence = actor.version === '0' ? ['This actor does not exist, and a change creates it. Check its name.'] : [];
  const action = (kind, {effect, fields, query, risks, warnings, report, label = format.words(kind)}) => {
    let rejected = null;
    const run = async values => {
      // A key remembers its rejection, so a corrected message needs a new one.
      if (
        rejected &&
        rejected.key === values.key &&
        (rejected.message !== values.message || rejected.body !== values.body)
      )
        values.key = randomKey();
      const {body, field, key, ...options} = values;
      const path = `/v1/actor-repairs/${kind}/${id}` + queryOf({...query, ...options});
      if (key) undecidedKeys.set(id, key);
      const result = await fetchJson(path, {method: 'POST', body, headers: key ? {'Idempotency-Key': key} : {}}).catch(
        error => {
          if (key && ['rejected', 'handler_failed', 'key_conflict'].includes(error.code)) {
            undecidedKeys.delete(id);
            rejected = {...values};
          }
          throw error;
        },
      );
      if (key) undecidedKeys.delete(id);
      return report?.(result) ?? '';
    };
    const risk = async ({message}) => {
      if (message === '') throw new Error('Choose a message.');
      return riskOfWrite(effect, risks ? kind : null, [...absence, ...(risks || warnings || [])]);
    };
    const title = `${label}: ${target.join(' ')}`;
    return {title, verb: format.words(kind), fields, risk, run, label, effect, isDestructive: Boolean(risks)};
  };
  const all = Object.entries(repairs(target.length === 1, actor, undecidedKeys.get(id) ?? randomKey()));
  return Object.fromEntries(all.filter(([, x]) => x).map(([kind, x]) => [kind, action(kind, x)]));
}

export function repairCard(actions) {
  const rows = isDestructive =>
    Object.values(actions).map(x => x.isDestructive === isDestructive && [x.label, x.effect, x]);
  return may('administer') && actionCard(rows(false), rows(true));
}

/** The buttons for an entry of /v1/actor-problems. Each dialog names its subject, because the page behind it refreshes. */
export function problemButtons(kind, {problem, message, content, peer, id}) {
  const what = [
    message,
    content && format.json(content, Infinity).replace(/^(.{200}).+/su, '$1…'),
    peer && `to ${peer.type} ${textOf(peer.name)}`,
  ]
    .filter(Boolean)
    .join(' ');
  const path = '/v1/actor-problems/' + encodeURIComponent(problem),
    subject = kind.replace('_', ' ');
  const offer = (verb, risk, request, report) =>
    actionButton(verb, {title: `${verb} the ${subject}`, verb, risk, run: () => request().then(() => report)});
  const retry = (verb, effect, report, risks) =>
    offer(
      verb,
      () => riskOfWrite(effect, null, risks),
      () => post(path + '/retry'),
      report,
    );
  const remove = (verb, effect, report, risks) =>
    offer(
      verb,
      () => riskOfWrite(effect, verb.toLowerCase(), risks),
      () => fetchJson(path, {method: 'DELETE'}),
      report,
    );
  if (kind === 'suspended_actor')
    return (
      may('administer') &&
      h('.tools', retry('Resume', 'Its handlers run again.', 'Waiting messages arrive within 10 s.', [crashRisk]))
    );
  return (
    may('administer') &&
    h(
      '.tools',
      retry(
        'Retry',
        `The leader tries ${what} again now. If the cause remains, the problem returns.`,
        'The leader tries it again.',
      ),
      kind === 'failing_effect'
        ? remove(
            'Give up',
            `${what} is never attempted again.`,
            `No further attempt starts.${id ? ` Keep the effect's id:\n${id}` : ''}`,
            [
              "An earlier attempt may have succeeded. Look up the effect's id at the service before you repeat its work.",
              'If the actor awaits the outcome, it learns that the outcome is unknown.',
            ],
          )
        : remove('Delete', `${what} is deleted permanently.`, `The ${subject} is deleted.`, [
            'No actor learns of it. A transfer that has left its sender never arrives.',
          ]),
    )
  );
}
