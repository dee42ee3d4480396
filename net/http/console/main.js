// The frame of the console: sign-in, navigation, and the contact with the node.
import {dismissActions} from './actions.js';
import {actorsView} from './actors.js';
import {actorPatterns, ask, dropUnwatched, limits, mayRead, prefixes, state, token} from './api.js';
import {address, h, render} from './dom.js';
import {eventsView} from './events.js';
import * as format from './format.js';
import {keysView} from './keys.js';
import {nodesView} from './nodes.js';
import {clusterHealth, overview} from './overview.js';
import {partitionsView} from './partitions.js';
import {badge, button, consoleLink, empty, heading, icon, nameOf, note} from './parts.js';

const views = [
  {path: '', title: 'Overview', draw: overview},
  {path: 'nodes', title: 'Nodes', draw: nodesView},
  {path: 'partitions', title: 'Partitions', draw: partitionsView},
  {path: 'events', title: 'Events', draw: eventsView},
  {path: 'keys', title: 'Keys', draw: keysView, isOffered: () => state.routes.has('/v1/kv') && mayRead(prefixes())},
  {
    path: 'actors',
    title: 'Actors',
    draw: actorsView,
    isOffered: () => state.routes.has('/v1/actors') && mayRead(actorPatterns()),
  },
];

const staleAfterMs = 8000;
const whoamiEveryMs = 5000; // the file of credentials can change at any time
const main = document.getElementById('view');

let refusal = null; // the error that asks for a token
let trouble = null; // the error of the last poll
let heardAt = Date.now(); // arrival of the last new data
let identifiedAt = 0;
let round = {}; // the latest poll; an earlier one has no effect

// -- contact ----------------------------------------------------------------------------------------------------------

async function poll() {
  clearTimeout(round.timer);
  const own = (round = {});
  try {
    const isDue = !state.me || trouble || Date.now() - identifiedAt > whoamiEveryMs;
    const me = isDue ? await ask('/v1/whoami', {seconds: 10}) : state.me;
    const routes =
      state.me && !trouble ? state.routes : new Set(Object.keys((await ask('/openapi.json', {seconds: 10})).paths));
    const cluster = await ask('/v1/cluster', {seconds: 10});
    if (round !== own) return;
    if (isDue) identifiedAt = Date.now();
    if (cluster.time_ms !== state.cluster?.time_ms) heardAt = Date.now();
    for (const member of cluster.members)
      // a member that is down now may be the one that answers later
      member.http_address ??= state.cluster?.members.find(x => x.id === member.id)?.http_address;
    Object.assign(state, {me, routes, cluster});
    trouble = refusal = null;
  } catch (error) {
    if (round !== own) return;
    // No further poll follows a refusal, because each one would be an audit line.
    if (error.status === 401 || error.status === 403) return askForToken(error);
    trouble = error;
    refusal = null;
  }
  own.timer = setTimeout(poll, document.hidden ? 15_000 : trouble ? 2000 : state.cluster.interval_ms);
  draw();
}

function askForToken(error) {
  refusal = {text: token.get() || error.status === 403 ? error.message : null, isOptional: !error.status};
  signIn(null);
  draw();
  document.getElementById('token').focus();
}

function signIn(text) {
  token.set(text);
  clearTimeout(round.timer);
  round = {};
  heardAt = Date.now();
  Object.assign(state, {me: null, cluster: null});
  dismissActions();
}

// -- drawing ----------------------------------------------------------------------------------------------------------

function draw() {
  const {cluster} = state,
    {parts, query} = address();
  state.isStale = Boolean(cluster) && (Boolean(trouble) || Date.now() - heardAt > staleAfterMs);
  document.body.classList.toggle('stale', state.isStale);
  const offered = cluster && !refusal ? views.filter(x => x.isOffered?.() ?? true) : [];
  const view = offered.find(x => x.path === parts[0]);
  const health = !cluster ? null : state.isStale ? ['unknown', 'No contact'] : clusterHealth();
  document.title = [health && health[0] !== 'good' && '⚠ ' + health[1], view?.title, cluster?.name, 'Kommander']
    .filter(Boolean)
    .join(' · ');
  render(document.getElementById('top'), topBar(offered, view, health));
  if (refusal) render(main, signInForm());
  else if (!cluster) render(main, trouble ? lostContact() : empty('Loading …'));
  else
    render(
      main,
      state.isStale && lostContact(),
      h(
        '.content',
        {key: parts.join('/')},
        view
          ? view.draw(parts.slice(1), query)
          : [heading([], 'No such view'), empty('This node lacks the view, or your credential has no right to it.')],
      ),
    );
  dropUnwatched();
}

function topBar(offered, view, health) {
  const {cluster, me} = state;
  const change = () => {
    if (!token.get()) return askForToken({});
    signIn(null);
    draw();
    poll();
  };
  return h(
    '.bar',
    h(
      '.identity',
      h('a.brand', {href: '#/'}, 'Kommander'),
      cluster && h('span.cluster', cluster.name),
      health && h('span', {role: 'status'}, badge(...health)),
    ),
    h(
      'nav',
      {'aria-label': 'Views'},
      offered.map(x => h('a', {href: '#/' + x.path, 'aria-current': x === view ? 'page' : null}, x.title)),
    ),
    me &&
      h(
        '.caller',
        {id: 'caller'},
        h(
          'span',
          {title: limits().join(' ') || null},
          h('strong', me.name.replace(/^\*/, '')),
          ' · ',
          me.right,
          limits().length > 0 && ' in ' + limits().join(', '),
        ),
        button(token.get() ? 'Sign out' : me.name.startsWith('*') ? 'Sign in' : 'Use a token', change, {
          class: 'quiet',
        }),
      ),
  );
}

function lostContact() {
  const {cluster} = state,
    others = cluster?.members.filter(x => nameOf(x) !== cluster.node && x.http_address) ?? [];
  return h(
    '.lost',
    {role: 'alert'},
    icon('critical'),
    h(
      'div',
      h('h2', cluster ? 'Node ' + cluster.node : 'The node', trouble?.status ? ' sends no data' : ' does not answer'),
      trouble?.status && h('p', trouble.message),
      h(
        'p',
        'The state of the cluster is not known. ',
        cluster && `The data below are from ${format.moment(heardAt)}. `,
        'The console keeps asking.',
      ),
      others.length > 0 &&
        h(
          'p.links',
          others.map(x => consoleLink(x, 'Open the console of ' + nameOf(x))),
        ),
    ),
  );
}

function signInForm() {
  const onsubmit = event => {
    event.preventDefault();
    const text = event.target.elements.token.value.trim();
    event.target.reset();
    if (/[^ -~]/.test(text))
      return askForToken({status: 403, message: 'A token has only letters, digits and signs of ASCII.'});
    signIn(text);
    poll();
  };
  return h(
    'form.card.sign-in',
    {onsubmit},
    h('h1', 'Sign in'),
    h(
      'p.dim',
      'Enter the token of a credential. ',
      h('code', 'kommanderctl credential add'),
      ' makes one. Only this tab keeps it.',
    ),
    h('div', {role: 'alert'}, refusal.text && note('critical', refusal.text)),
    h('label', h('span', 'Token'), h('input', {id: 'token', name: 'token', type: 'password', autocomplete: 'off'})),
    h('button.main', 'Sign in'),
    refusal.isOptional && button('Continue without a token', poll),
  );
}

let shownPath = address().path;
addEventListener('hashchange', () => {
  draw();
  if (shownPath === address().path) return;
  shownPath = address().path;
  main.focus({preventScroll: true});
  scrollTo(0, 0);
});
addEventListener('redraw', draw);
addEventListener('resize', draw);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw);
document.addEventListener('visibilitychange', () => document.hidden || refusal || poll());
setInterval(() => document.hidden || Date.now() - heardAt < staleAfterMs || refusal || draw(), 1000); // a request may hang
draw();
poll();
