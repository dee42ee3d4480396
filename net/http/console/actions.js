// The flow of every action: assess the risk, ask for confirmation, execute, and report the outcome.
//
// An action is an object:
//   title, verb   the heading of the dialog, and the text of its button
//   fields        optional inputs: {name, label, value, and options, type or lines}. `fills(value)` returns new values of other fields
//   risk(values)  the response of /v1/risk, or an object of this form
//   run(values, progress)  returns the report, or throws. Lines after the first are shown verbatim
//   after(values) optional; runs after a success
import {fetchJson, reload, state} from './api.js';
import {h, queryOf, render} from './dom.js';
import {badge, button, card, note, select, withCommands} from './components.js';

const dialog = document.getElementById('action');
const verdicts = {
  safe: ['good', 'Safe'],
  risky: ['warning', 'Risky'],
  dangerous: ['critical', 'Dangerous'],
  impossible: ['unknown', 'Not possible now'],
};
let current = null; // the attempt shown in the dialog
let reports = []; // attempts that outlived their dialog

export const riskOf = (action, query) => fetchJson('/v1/risk' + queryOf({action, ...query}));

/** Returns the risk of a write to keys or actors. `confirm`: the word to type if it destroys data. */
export async function riskOfWrite(effect, confirm = null, risks = []) {
  const {takes_writes: takesWrites} = await fetchJson('/v1/diagnosis');
  if (!takesWrites) risks = [...risks, 'Some partitions accept no writes, so the request may fail or stay undecided.'];
  return {verdict: confirm ? 'dangerous' : risks.length > 0 ? 'risky' : 'safe', effect, risks, confirm};
}

export const actionButton = (text, action, attributes) =>
  button(action.run ? text + ' …' : text, () => begin(action), {disabled: state.isStale, ...attributes});

/** `usual` and `destructive` are lists of [text, explanation, action] or false. Destructive actions start collapsed. */
export function actionCard(usual, destructive) {
  const list = (rows, attributes) =>
    h(
      'ul.actions',
      rows
        .filter(Boolean)
        .map(([text, help, action]) =>
          h('li', {key: text}, actionButton(text, action, attributes), h('span.dim', help)),
        ),
    );
  return card(
    'actions',
    'Actions',
    null,
    list(usual),
    destructive.some(Boolean) && collapsed(list(destructive, {class: 'danger'})),
  );
}

export const collapsed = content => h('details.destructive', h('summary', 'Destructive actions'), content);

/** Polls an operation until it finishes, and returns it. */
export async function awaitOperation(id, progress) {
  for (;;) {
    const operation = await fetchJson('/v1/operations/' + id).catch(error => {
      throw Object.assign(error, {
        outcome: 'unknown',
        message: `The cluster has accepted operation ${id}, but its outcome is unknown. ${error.message}`,
      });
    });
    if (operation.over) return operation;
    progress(`Operation ${id} is in the phase "${operation.phase.replace('_', ' ')}".`);
    await new Promise(resume => setTimeout(resume, 500));
  }
}

/** Closes the dialog, and forgets all attempts. */
export function dismissActions() {
  current = null;
  reports = [];
  dialog.close();
  draw();
}

function begin(action) {
  current = {
    action,
    values: Object.fromEntries((action.fields ?? []).map(x => [x.name, x.value ?? x.options?.[0]?.[0] ?? ''])),
    typed: '',
  };
  render(dialog);
  restart(current, 0);
  dialog.showModal();
}

async function assess(attempt) {
  const request = (attempt.request = {});
  const result = await attempt.action.risk({...attempt.values}).then(
    risk => ({risk, error: null}),
    error => ({risk: null, error}),
  );
  if (attempt.request !== request) return; // the input has changed meanwhile
  Object.assign(attempt, result);
  draw();
  if (result.risk?.verdict === 'impossible' || result.error?.outcome === 'unknown' || result.error?.status >= 500)
    assessLater(attempt, 3000);
}

/** Debounces input, and retries because a blocker may be temporary. */
function assessLater(attempt, ms) {
  clearTimeout(attempt.timer);
  attempt.timer = setTimeout(() => current === attempt && assess(attempt), ms);
}

/** Clears the verdict and the outcome, and reassesses. */
function restart(attempt, ms) {
  Object.assign(attempt, {request: null, risk: null, error: null, end: null, hasChanged: false, hasBegun: false});
  assessLater(attempt, ms);
  draw();
}

const isConfirmed = ({risk, typed, progress, end}) =>
  risk && risk.verdict !== 'impossible' && (!risk.confirm || typed === risk.confirm) && !progress && !end;

async function execute(attempt) {
  const {action, values} = attempt,
    progress = text => {
      attempt.progress = text;
      draw();
    };
  progress('The diagnosis checks once more …');
  // The dialog may have been open for an hour.
  const risk = await action.risk(values).catch(error => {
    attempt.error = error;
  });
  const hasChanged =
    !risk ||
    (risk.verdict !== 'safe' &&
      (risk.verdict !== attempt.risk.verdict || risk.risks.length > attempt.risk.risks.length));
  if (hasChanged || current !== attempt) {
    Object.assign(attempt, {risk, hasChanged, progress: null});
    if (!risk || risk.verdict === 'impossible') assessLater(attempt, 3000);
    return conclude(attempt);
  }
  attempt.hasBegun = true;
  progress('The cluster is applying the change …');
  attempt.end = await action.run(values, progress).then(
    text => ({tone: 'good', title: 'Done.', text}),
    error =>
      error.outcome === 'unknown'
        ? {
            tone: 'warning',
            title: 'Outcome unknown.',
            text: error.message + ' The change may still take effect: check before you retry.',
          }
        : {tone: 'critical', title: 'Failed.', text: error.message},
  );
  attempt.progress = null;
  conclude(attempt);
  if (current === attempt && attempt.end.tone === 'good') action.after?.(values);
  reload();
}

function conclude(attempt) {
  draw();
  if (current === attempt) dialog.querySelector('.close').focus(); // the focused button is gone
}

dialog.addEventListener('close', () => {
  if (dialog.open) return; // another action has begun
  if (current?.hasBegun && !current.end) reports.push(current);
  current = null;
  draw();
});

// The second click of a double click would hit the button that has replaced the first, and dismiss the outcome.
dialog.addEventListener(
  'click',
  event => event.detail > 1 && event.target.matches('button[type=button]') && event.stopPropagation(),
  {capture: true},
);

function draw() {
  render(dialog, current && form(current));
  render(
    document.getElementById('reports'),
    reports.map(attempt =>
      h(
        '.card',
        h('strong', attempt.action.title),
        outcome(attempt),
        attempt.end &&
          button('Dismiss', () => {
            reports = reports.filter(x => x !== attempt);
            draw();
          }),
      ),
    ),
  );
}

function outcome({end, progress}) {
  if (!end) return progress && h('p.waiting', progress);
  const [text, details] = end.text.split(/\n(.*)/s);
  return [note(end.tone, h('strong', end.title), ' ', withCommands(text)), details && h('pre', {tabindex: 0}, details)];
}

function form(attempt) {
  const {action, risk, end, progress} = attempt;
  const onsubmit = event => {
    event.preventDefault();
    if (isConfirmed(attempt)) execute(attempt);
  };
  return h(
    'form',
    {onsubmit},
    h('h2', {id: 'action-title'}, action.title),
    end?.tone !== 'good' && action.fields?.map(x => field(attempt, x)),
    h('.assessment', {'aria-live': 'polite'}, !end && assessment(attempt), outcome(attempt)),
    action.run &&
      risk?.confirm &&
      !end &&
      h(
        'label',
        h('span', 'Type ', h('code', risk.confirm), ' to confirm'),
        h('input', {
          name: 'confirm',
          value: attempt.typed,
          disabled: Boolean(progress),
          autocomplete: 'off',
          autocapitalize: 'off',
          spellcheck: 'false',
          oninput: event => {
            attempt.typed = event.target.value;
            draw();
          },
        }),
      ),
    h(
      '.buttons',
      // Initial focus, so pressing Enter twice changes nothing.
      button(attempt.hasBegun || !action.run ? 'Close' : 'Cancel', () => dialog.close(), {
        class: 'close',
        autofocus: true,
      }),
      end && end.tone !== 'good' && button('Back', () => restart(Object.assign(attempt, {typed: ''}), 0)),
      action.run &&
        !end &&
        risk?.verdict !== 'impossible' &&
        h('button.main', {class: risk?.confirm && 'danger', disabled: !isConfirmed(attempt)}, action.verb),
    ),
  );
}

function assessment({risk, error, hasChanged}) {
  if (error) return note('unknown', error.message);
  if (!risk) return h('p.waiting', 'The diagnosis checks the risk …');
  return [
    hasChanged && note('warning', 'The risk has changed, so the action has not begun. Read it again.'),
    h('p', badge(...verdicts[risk.verdict])),
    h('p', risk.effect),
    risk.risks.length > 0 &&
      h(
        'ul',
        risk.risks.map(x => h('li', withCommands(x))),
      ),
  ];
}

function field(attempt, {name, label, options, type, lines, fills}) {
  const change = value => {
    attempt.values[name] = value;
    Object.assign(attempt.values, fills?.(value));
    if (lines) draw(); // multi-line content does not affect the risk
    else restart(attempt, 250);
  };
  const common = {
    name,
    value: attempt.values[name],
    spellcheck: 'false',
    autocomplete: 'off',
    autocapitalize: 'off',
    oninput: event => change(event.target.value),
  };
  return h(
    'fieldset',
    {disabled: Boolean(attempt.progress || attempt.end)},
    h(
      'label',
      h('span', label),
      options
        ? select(label, attempt.values[name], options, change)
        : lines
          ? h('textarea', {...common, rows: lines})
          : h('input', {...common, type}),
    ),
  );
}
