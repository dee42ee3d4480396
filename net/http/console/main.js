// Application shell: sign-in, navigation, and polling the node.
import {dismissActions} from './actions.js';
import {actorsView} from './actors.js';
import {actorPatterns, fetchJson, dropUnwatched, limits, mayInspect, mayRead, prefixes, state, token} from './api.js';
import {address, h, render} from './dom.js';
import {eventsView} from './events.js';
import * as format from './format.js';
import {keysView} from './keys.js';
import {nodesView} from './nodes.js';
import {clusterHealth, overview} from './overview.js';
import {partitionsView} from './partitions.js';
import {badge, button, consoleLink, empty, heading, icon, nameOf, note} from './components.js';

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
    isOffered: () => state.routes.has('/v1/actors') && mayInspect(actorPatterns()),
  },
];

const staleAfterMs = 8000;
const whoamiEveryMs = 5000; // the credentials file can change at any time
const main = document.getElementById('view');

let rejection = null; // the error that triggered the sign-in form
let lastError = null; // the error of the last poll
let lastUpdateAt = Date.now(); // when new data last arrived
let identifiedAt = 0;
let latestPoll = {}; // results of earlier polls are ignored

// -- contact ----------------------------------------------------------------------------------------------------------

async function poll() {
  clearTimeout(latestPoll.timer);
  const thisPoll = (latestPoll = {});
  try {
    const isDue = !state.me || lastError || Date.now() - identifiedAt > whoamiEveryMs;
    const me = isDue ? await fetchJson('/v1/whoami', {seconds: 10}) : state.me;
    const routes =
      state.me && !lastError ? state.routes : new Set(Object.keys((await fetchJson('/openapi.json', {seconds: 10})).paths));
    const cluster = await fetchJson('/v1/cluster', {seconds: 10});
    if (latestPoll !== thisPoll) return;
    if (isDue) identifiedAt = Date.now();
    if (cluster.time_ms !== state.cluster?.time_ms) lastUpdateAt = Date.now();
    for (const member of cluster.members)
      // keep the address: a member that is down now may later be the only one up
      member.http_address ??= state.cluster?.members.find(x => x.id === member.id)?.http_address;
    Object.assign(state, {me, routes, cluster});
    lastError = rejection = null;
  } catch (error) {
    if (latestPoll !== thisPoll) return;
    // Stop polling after a rejection, because every attempt would add an audit line.
    if (error.status === 401 || error.status === 403) return askForToken(error);
    lastError = error;
    rejection = null;
  }
  thisPoll.timer = setTimeout(poll, document.hidden ? 15_000 : lastError ? 2000 : state.cluster.interval_ms);
  draw();
}

function askForToken(error) {
  rejection = {text: token.get() || error.status === 403 ? error.message : null, isOptional: !error.status};
  signIn(null);
  draw();
  document.getElementById('token').focus();
}

function signIn(text) {
  token.set(text);
  clearTimeout(latestPoll.timer);
  latestPoll = {};
  lastUpdateAt = Date.now();
  Object.assign(state, {me: null, cluster: null});
  dismissActions();
}

// -- drawing ----------------------------------------------------------------------------------------------------------

function draw() {
  const {cluster} = state,
    {parts, query} = address();
  state.isStale = Boolean(cluster) && (Boolean(lastError) || Date.now() - lastUpdateAt > staleAfterMs);
  document.body.classList.toggle('stale', state.isStale);
  const offered = cluster && !rejection ? views.filter(x => x.isOffered?.() ?? true) : [];
  const view = offered.find(x => x.path === parts[0]);
  const health = !cluster ? null : state.isStale ? ['unknown', 'No contact'] : clusterHealth();
  document.title = [health && health[0] !== 'good' && '⚠ ' + health[1], view?.title, cluster?.name, 'Kommander']
    .filter(Boolean)
    .join(' · ');
  render(document.getElementById('top'), topBar(offered, view, health));
  if (rejection) render(main, signInForm());
  else if (!cluster) render(main, lastError ? lostContact() : empty('Loading …'));
  else
    render(
      main,
      state.isStale && lostContact(),
      h(
        '.content',
        {key: parts.join('/')},
        view
          ? view.draw(parts.slice(1), query)
          : [heading([], 'No such view'), empty('This node lacks the view, or your credential lacks the permission for it.')],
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
          me.permission,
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
      h('h2', cluster ? 'Node ' + cluster.node : 'The node', lastError?.status ? ' sends no data' : ' does not respond'),
      lastError?.status && h('p', lastError.message),
      h(
        'p',
        'The state of the cluster is not known. ',
        cluster && `The data below are from ${format.dateTime(lastUpdateAt)}. `,
        'The console keeps retrying.',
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
    h('div', {role: 'alert'}, rejection.text && note('critical', rejection.text)),
    h('label', h('span', 'Token'), h('input', {id: 'token', name: 'token', type: 'password', autocomplete: 'off'})),
    h('button.main', 'Sign in'),
    rejection.isOptional && button('Continue without a token', poll),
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
document.addEventListener('visibilitychange', () => document.hidden || rejection || poll());
setInterval(() => document.hidden || Date.now() - lastUpdateAt < staleAfterMs || rejection || draw(), 1000); // a request may hang
draw();
poll();
