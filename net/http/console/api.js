// Requests to the node, and the state that all views share.
import {redraw} from './dom.js';

export const state = {
  me: null, // answer of /v1/whoami
  routes: new Set(), // paths of /openapi.json
  cluster: null, // last answer of /v1/cluster
  isStale: false, // true while that answer is old
};

const rights = ['monitor', 'read', 'write', 'administer'];
export const may = right => rights.indexOf(state.me?.right) >= rights.indexOf(right);
export const prefixes = () => state.me?.prefixes ?? [];
export const actorPatterns = () => state.me?.actors ?? [];
export const limits = () => [...prefixes(), ...actorPatterns()];
// A limited credential reads only the kind of data that its limits name.
export const mayRead = ownLimits => may('read') && (limits().length === 0 || ownLimits.length > 0);

export const token = {
  get: () => sessionStorage.getItem('token'),
  set: text => (text ? sessionStorage.setItem('token', text) : sessionStorage.removeItem('token')),
};

/** JSON.parse rounds integers above 2^53, such as a balance. They become strings. */
function parseExactly(text) {
  const quoted = x => (/^-?\d+$/.test(x) && !Number.isSafeInteger(Number(x)) ? `"${x}"` : x);
  return JSON.parse(/\d{16}/.test(text) ? text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, quoted) : text);
}

/** Returns the JSON of the answer. An error has the fields of the node's problem; without an answer, it has no `status`. */
export async function ask(path, {method = 'GET', body, headers = {}, seconds = 25} = {}) {
  if (/\/\.\.?(\/|\?|$)/.test(path))
    // the browser would resolve the dots, and ask for another path
    throw Object.assign(new Error('A browser cannot ask for the names "." and "..": use kommanderctl.'), {status: 400});
  if (token.get()) headers = {...headers, Authorization: 'Bearer ' + token.get()};
  let answer, content;
  try {
    answer = await fetch(path, {method, body, headers, signal: AbortSignal.timeout(seconds * 1000)});
    content = parseExactly(await answer.text());
  } catch {
    throw Object.assign(new Error('The node does not answer.'), {outcome: 'unknown'});
  }
  if (answer.ok) return content;
  throw Object.assign(new Error(sentence(content.reason ?? 'the node has refused the request')), content, {
    status: answer.status,
  });
}

/** The node ends each change within a minute. */
export const post = (path, fields = {}) =>
  ask(path, {method: 'POST', body: JSON.stringify(fields), headers: {'Content-Type': 'application/json'}, seconds: 75});

const sentence = text =>
  text.replace(/^[a-z]+\b(?![\d_-])/, x => x[0].toUpperCase() + x.slice(1)) + (text.endsWith('.') ? '' : '.');

// -- data of the present view -----------------------------------------------------------------------------------------

const resources = new Map();

/** Returns {data, error} of a path, and asks again after `seconds` while a view draws it. An answer causes a redraw. */
export function watch(path, seconds = Infinity) {
  if (!resources.has(path)) resources.set(path, {due: 0});
  const resource = Object.assign(resources.get(path), {isUsed: true});
  if (performance.now() >= resource.due && !state.isStale && !document.hidden) {
    resource.due = Infinity;
    ask(path)
      .then(
        data => ({data, error: null}),
        error => ({error}),
      )
      .then(result => {
        const wait = result.error && !(result.error.status < 500) ? Math.min(seconds, 3) : seconds;
        Object.assign(resource, result, {due: performance.now() + wait * 1000});
        redraw();
      });
  }
  return resource;
}

/** Ends the watches that no view has drawn since the last call. */
export function dropUnwatched() {
  for (const [path, resource] of resources) {
    if (!resource.isUsed) resources.delete(path);
    resource.isUsed = false;
  }
}

/** Asks for all data again. The old data stay until the answers arrive. */
export function reload() {
  for (const [path, {data}] of resources) resources.set(path, {data, due: 0});
  redraw();
}
