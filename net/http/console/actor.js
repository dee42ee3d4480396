// One durable actor: what it is waiting for, its state and rows, and what it has done.
import {actionButton} from './actions.js';
import {may, reload, state, watch} from './api.js';
import {h, linkTo, queryOf, setQuery} from './dom.js';
import * as format from './format.js';
import {
  actorLink,
  badge,
  button,
  card,
  cursorPager,
  empty,
  heading,
  loaded,
  note,
  table,
  textOf,
  typeLink,
} from './components.js';
import {problemButtons, repairActions, repairCard} from './repairs.js';

const refreshSeconds = 3;
const pageItems = 20;
const waitsPerSection = 3; // the section itself lists the rest

export function actorPage(type, name, query) {
  const path = `/v1/actors/${encodeURIComponent(type)}/${encodeURIComponent(name)}`;
  const {data, error} = watch(path + queryOf({limit: pageItems}), refreshSeconds);
  const actor = error && !state.isStale ? null : data;
  const templates = may('administer') ? watch(path + '?section=messages') : {};
  const messages = templates.data ? itemsOf(templates.data, 'messages') : templates.error && [];
  const repairs = repairActions([type, name], {...(error?.status === 404 ? {version: '0'} : actor), messages});
  const repair = (kind, attributes) =>
    may('administer') && repairs[kind] && actionButton(repairs[kind].label, repairs[kind], attributes);
  const breadcrumbs = [
    ['Actors', '#/actors'],
    [type, linkTo(['actors', type])],
  ];
  return [
    heading(breadcrumbs, `${type} ${name}`, button('Reload', reload)),
    actor && waitCard(actor, repair),
    card('actor', 'State', actor && repair('set'), loaded({data, error}, stateOf)),
    actor && sectionCards(actor, path, query),
    (data || (error && error.status !== 400)) && repairCard(repairs),
  ];
}

const stateOf = actor => [
  actor.state_error && h('.inset', note('warning', textOf(actor.state_error))),
  actor.state
    ? h(
        '.inset.value',
        h('pre', {tabindex: 0}, format.json(actor.state)),
        h(
          'p.dim',
          `${format.size(actor.state_bytes)}, version ${actor.version}`,
          actor.changed_at_ms > 0 && `, last changed ${format.dateTime(actor.changed_at_ms)}`,
        ),
      )
    : !actor.state_error && empty('The actor has no state: no message has changed it, or it was destroyed.'),
];

const itemsOf = (actor, section) => actor.sections.find(x => x.name === section)?.items ?? [];
const code = text => h('code', textOf(text));
const dim = (...content) => h('p.dim', content);

const ago = ms => format.duration(state.cluster.time_ms - ms) + ' ago';
const due = ms => (ms > state.cluster.time_ms ? 'in ' + format.duration(ms - state.cluster.time_ms) : ago(ms));

// -- what it is waiting for -------------------------------------------------------------------------------------------

/** For each section that can hold up an actor: the label, headline and advice for an item. */
const waits = {
  locks: x => [
    'Locked',
    ['The end of a transaction of ', actorLink(x.peer)],
    'It serves nothing meanwhile. The lock ends by itself once the partition of that actor has a leader.',
  ],
  dead_letters: x => [
    'Dead letter',
    ['An operator to retry or delete ', code(x.message), x.peer && [' to ', actorLink(x.peer)]],
    'It has failed, and is not retried automatically. Remove the cause first.',
  ],
  effects: x => [
    x.problem ? 'Failing effect' : 'Effect',
    ['The effect ', code(x.message), x.problem && ', after ' + format.pluralize(x.attempts, 'failed attempt')],
    x.problem && ['It is retried automatically. Repair the service that it calls, or give up. Its id is ', code(x.id)],
  ],
  asks: x => ['Open ask', ['The result of ', code(x.message), ' from ', x.peer && actorLink(x.peer)]],
  outbox: x => [
    x.problem ? 'Blocked message' : 'Message',
    ['The delivery of ', code(x.message), ' to ', x.peer && actorLink(x.peer)],
    x.problem && 'It is retried automatically. Look at the receiver first.',
  ],
  timers: x => [
    x.problem ? 'Blocked timer' : 'Timer',
    ['The timer ', code(x.name), ', due ', due(x.due_ms), ' with the message ', code(x.message)],
  ],
};

const waitItem = (tone, label, time, headline, ...details) =>
  h(
    'li',
    h('.kind', badge(tone, label), time > 0 && h('span.dim', `${format.dateTime(time)} (${ago(time)})`)),
    h('div', h('p.problem', headline), details),
  );

function waitCard(actor, repair) {
  const pending = isProblem =>
    Object.entries(waits).flatMap(([section, describe]) => {
      const items = itemsOf(actor, section).filter(x => Boolean(x.problem) === isProblem);
      if (section === 'timers') items.sort((x, y) => x.due_ms - y.due_ms);
      return items.slice(0, waitsPerSection).map((x, i) => {
        const [label, headline, advice] = describe(x);
        return waitItem(isProblem ? 'warning' : 'notice', label, x.time_ms, headline, [
          x.error && h('p', textOf(x.error)),
          advice && dim(advice),
          isProblem && problemButtons(sections[section].problem, x),
          i === waitsPerSection - 1 && items.length > waitsPerSection && dim('More are listed below.'),
        ]);
      });
    });
  const problems = pending(true);
  const longer = actor.sections.filter(x => x.name in waits && x.next).map(x => sections[x.name].title.toLowerCase());
  const isBusy = ['suspensions', 'locks', 'effects', 'asks', 'outbox'].some(x => itemsOf(actor, x).length > 0);
  const isIdle = !isBusy && !actor.state_error && problems.length + longer.length === 0;
  return card(
    'waits',
    'Waiting for',
    null,
    h(
      'ul.findings',
      itemsOf(actor, 'suspensions').map(x => suspensionItem(x, actor.type, repair)),
      actor.state_error &&
        itemsOf(actor, 'locks').length === 0 &&
        waitItem('warning', 'Unknown', 0, 'Its state cannot be shown', dim('The reason is below.')),
      problems,
      isIdle && idleItem(actor, repair),
      pending(false),
      longer.length > 0 &&
        waitItem(
          'unknown',
          'Incomplete',
          0,
          `This summary covers only the first page of its ${longer.join(' and ')}`,
          dim('Turn the pages below, or see ', h('a', {href: '#/actors'}, 'the list of all problems'), '.'),
        ),
    ),
  );
}

function suspensionItem({name: scope, message, error, time_ms: time}, type, repair) {
  const subject =
    scope === 'actor' ? 'it' : [message && ['the handler ', code(message), ' of '], 'the type ', typeLink(type)];
  return waitItem(
    'warning',
    'Suspended',
    time,
    ['An operator to resume ', subject],
    [
      h(
        'p',
        'It is suspended because ',
        textOf(error),
        '.',
        /SIGFPE/.test(textOf(error)) && ' That is usually a division by zero.',
      ),
      dim(
        'Messages, timers and effects wait, and nothing is lost.',
        message && ' Unless you have corrected the state or deployed a fix, the handler will fail again.',
      ),
      scope === 'actor' && h('.tools', repair('set'), repair('resume')),
    ],
  );
}

/** A plain message leaves no row once it is delivered, so only the history can point to a missing reply. */
function unansweredSends(history) {
  const seen = new Set(),
    found = [];
  for (const entry of history) {
    const sender = JSON.stringify(entry.peer);
    for (const x of entry.outputs.filter(x => x.kind === 'send').reverse()) {
      const receiver = JSON.stringify(x.peer);
      if (!seen.has(receiver)) found.push({...x, time: entry.time_ms, isReply: receiver === sender});
      seen.add(receiver);
    }
    seen.add(sender);
  }
  return found.sort((x, y) => x.isReply - y.isReply);
}

function idleItem(actor, repair) {
  const history = itemsOf(actor, 'history'),
    silent = unansweredSends(history);
  const isResumed = history.some(
    x => x.name === 'event' && x.message === 'resume' && state.cluster.time_ms - x.time_ms < 15_000,
  );
  return waitItem('unknown', 'Idle', 0, 'Its next message', [
    isResumed && note('notice', 'It has just been resumed. Messages that waited for it arrive within 10 s.'),
    silent
      .slice(0, waitsPerSection)
      .map(x =>
        h(
          'p',
          [x.isReply ? 'It replied with ' : 'It sent ', code(x.message), ' to ', actorLink(x.peer), ' ', ago(x.time)],
          ', and has received nothing from there since.',
        ),
      ),
    silent.length > waitsPerSection && h('p', 'The history shows more such messages.'),
    itemsOf(actor, 'waiting_asks').length > 0 &&
      h('p', 'Other actors wait for its state to change. Their asks are listed below.'),
    itemsOf(actor, 'promises').length > 0 && h('p', 'Callers wait for its promises, which are listed below.'),
    dim(
      silent.length > 0
        ? 'Not every message gets a reply. If one is due, open the receiver to see what became of the message.'
        : 'No effect, ask or outgoing message is pending. Either its work is done, or somebody has yet to send it a message.',
    ),
    h('.tools', repair('send')),
  ]);
}

// -- sections ---------------------------------------------------------------------------------------------------------

const json = value => h('.json', format.json(value, Infinity));
const column = (title, cell, width = 'short') => ({title, cell, class: width});
const timeColumn = (title, field) =>
  column(
    title,
    x => x[field] > 0 && [format.dateTime(x[field]), dim((field === 'due_ms' ? due : ago)(x[field]))],
    'time',
  );
const peerColumn = title => column(title, x => x.peer && actorLink(x.peer));
const contentOf = x => (x.content_error ? dim(textOf(x.content_error)) : json(x.content));
const hasContent = x => x.content_error || Object.keys(x.content ?? {}).length > 0;
const messageColumn = (title, idName = 'id') =>
  column(
    title,
    x => [h('strong', textOf(x.message)), hasContent(x) && contentOf(x), x.id && dim(idName, ' ', x.id)],
    'text',
  );
const statusColumn = title =>
  column(title, x => [x.status && h('p', x.status), x.error && h('p', textOf(x.error))], 'text');

const sources = {
  request: 'a client',
  timer: 'a timer',
  effect: 'an effect',
  repair: 'an operator',
  event: 'an operator',
};
const sourceOf = x => (x.name === 'event' && x.message === 'suspend' ? '–' : (sources[x.name] ?? x.name)); // its reason says who

// "Success" would mislead next to an input such as rejected<charge>.
const outcomeOf = ({name, message, status, error}) => [
  name !== 'event' &&
    h(
      'p',
      ['success', 'accepted'].includes(status) ? 'Handled' : badge('warning', format.words(status || 'unreadable')),
    ),
  error && dim(name === 'event' && message === 'discard' && 'discarded ', textOf(error)),
];

const outputsOf = ({outputs, outputs_total: total}) => [
  outputs.map(x =>
    h('p', x.kind !== 'send' && x.kind + ' ', h('strong', textOf(x.message)), x.peer && [' to ', actorLink(x.peer)]),
  ),
  total === 0 ? dim('nothing') : total > outputs.length && dim(`and ${format.number(total - outputs.length)} more`),
];

/** `problem` is the kind that /v1/actor-problems gives to the section's failed items. */
const sections = {
  locks: {
    title: 'Lock',
    columns: [timeColumn('Locked', 'time_ms'), peerColumn('By'), messageColumn('Message'), statusColumn('Status')],
  },
  timers: {
    title: 'Timers',
    problem: 'waiting_timer',
    columns: [
      column('Name', x => textOf(x.name)),
      messageColumn('Message'),
      timeColumn('Due', 'due_ms'),
      column('Period', x =>
        x.period_ms >= 1000 ? format.duration(x.period_ms) : x.period_ms > 0 && x.period_ms + ' ms',
      ),
      statusColumn('Status'),
    ],
  },
  outbox: {
    title: 'Outgoing messages',
    problem: 'waiting_message',
    columns: [timeColumn('Sent', 'time_ms'), peerColumn('To'), messageColumn('Message'), statusColumn('Status')],
  },
  asks: {
    title: 'Open asks',
    columns: [timeColumn('Asked', 'time_ms'), peerColumn('To'), messageColumn('Message'), statusColumn('Status')],
  },
  promises: {
    title: 'Pending promises',
    columns: [timeColumn('Made', 'time_ms'), peerColumn('Asked by'), messageColumn('Request')],
  },
  waiting_asks: {
    title: 'Asks from other actors',
    columns: [timeColumn('Asked', 'time_ms'), peerColumn('From'), messageColumn('Message'), statusColumn('Status')],
  },
  effects: {
    title: 'Effects',
    problem: 'failing_effect',
    columns: [
      timeColumn('Started', 'time_ms'),
      column('Name', x => textOf(x.name)),
      messageColumn('Effect'),
      statusColumn('Status'),
      column('Failures', x => format.number(x.attempts), 'number'),
      timeColumn('Next attempt', 'due_ms'),
    ],
  },
  dead_letters: {
    title: 'Dead letters',
    problem: 'dead_letter',
    columns: [timeColumn('Failed', 'time_ms'), peerColumn('To'), messageColumn('Message'), statusColumn('Reason')],
  },
  history: {
    title: 'History, newest first',
    columns: [
      timeColumn('Time', 'time_ms'),
      column('From', x => [x.peer ? actorLink(x.peer) : sourceOf(x), x.attempts > 1 && dim(`${x.attempts} times`)]),
      messageColumn('Message', 'trace'),
      column('Outcome', outcomeOf, 'text'),
      column('Sent', outputsOf, 'text'),
    ],
  },
};

function sectionCards(actor, path, query) {
  const rowColumns = [
    column('Key', x => (x.error ? textOf(x.error) : json(x.key))),
    column('Value', contentOf, 'text'),
  ];
  const tables = actor.sections
    .filter(x => x.name.startsWith('table:'))
    .map(({name}) => [name, {title: name.replace('table:', 'Table '), columns: rowColumns}]);
  const isAbsent = name => name in sections && name !== 'history' && itemsOf(actor, name).length === 0;
  const absent = Object.keys(sections).filter(isAbsent);
  const draw = ([name, section]) => {
    const page = query[name] ? watch(path + '?' + query[name], refreshSeconds) : {data: actor};
    const content = loaded(page, shown => sectionPage(shown, name, section));
    // The sections share one response's size, so a section that is requested alone has room for larger values.
    const isCut = !query[name] && itemsOf(actor, name).some(x => textOf(x.content_error).includes('section alone'));
    const expand = () => setQuery({[name]: queryOf({section: name, limit: pageItems}).slice(1)});
    return card(name.replace(':', '-'), section.title, isCut && button('Show large values', expand), content);
  };
  return [
    [...tables, ...Object.entries(sections)].map(x => !isAbsent(x[0]) && draw(x)),
    absent.length > 0 &&
      h('p.dim.absent', 'This actor has no ', format.anyOf(absent.map(x => sections[x].title.toLowerCase())), '.'),
  ];
}

function sectionPage(actor, name, {columns, problem}) {
  const {items = [], next} = actor.sections.find(x => x.name === name) ?? {};
  const repairs = column('Repair', x => x.problem && problemButtons(problem, x));
  const isUsed = ({cell}) => items.some(x => [cell(x)].flat(Infinity).some(Boolean));
  return [
    items.length > 0
      ? table('stacked items', [...columns, repairs].filter(isUsed), items)
      : name === 'history' && actor.history_max === 0
        ? empty([
            'This type keeps no history. Its developers can enable it with ',
            code(`keep_history<${actor.type}>()`),
          ])
        : empty('There are no entries.'),
    cursorPager(next?.slice(next.indexOf('?') + 1), name),
  ];
}
