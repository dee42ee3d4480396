// Requests to the node, and the state that all views share.
import {redraw} from './dom.js';

export const state = {
  me: null, // response of /v1/whoami
  routes: new Set(), // paths of /openapi.json
  cluster: null, // last response of /v1/cluster
  isStale: false, // true while that response is out of date
};

const permissions = ['monitor', 'read', 'write', 'administer'];
export const may = permission => permissions.indexOf(state.me?.permission) >= permissions.indexOf(permission);
export const prefixes = () => state.me?.prefixes ?? [];
export const actorPatterns = () => state.me?.actors ?? [];
export const limits = () => [...prefixes(), ...actorPatterns()];
// A scoped credential can read only the kind of data that its limits name.
export const mayRead = ownLimits => may('read') && (limits().length === 0 || ownLimits.length > 0);
export const mayInspect = patterns => Boolean(state.me?.may_inspect) && mayRead(patterns);

export const token = {
  get: () => sessionStorage.getItem('token'),
  set: text => (text ? sessionStorage.setItem('token', text) : sessionStorage.removeItem('token')),
};

/** JSON.parse rounds integers above 2^53, such as a balance. They become strings. */
function parseExactly(text) {
  const quoted = x => (/^-?\d+$/.test(x) && !Number.isSafeInteger(Number(x)) ? `"${x}"` : x);
  return JSON.parse(/\d{16}/.test(text) ? text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, quoted) : text);
}

/** Returns the parsed response. Errors carry the node's problem fields; `status` is missing if there was no response. */
export async function fetchJson(path, {method = 'GET', body, headers = {}, seconds = 25} = {}) {
  if (/\/\.\.?(\/|\?|$)/.test(path))
    // the browser would resolve the dots and request a different path
    throw Object.assign(new Error('A browser cannot ask for the names "." and "..": use kommanderctl.'), {status: 400});
  if (token.get()) headers = {...headers, Authorization: 'Bearer ' + token.get()};
  let response, content;
  try {
    response = await fetch(path, {method, body, headers, signal: AbortSignal.timeout(seconds * 1000)});
    content = parseExactly(await response.text());
  } catch {
    throw Object.assign(new Error('The node does not respond.'), {outcome: 'unknown'});
  }
  if (response.ok) return content;
  throw Object.assign(new Error(sentence(content.reason ?? 'the node has rejected the request')), content, {
    status: response.status,
  });
}

/** The node responds to every change within a minute. */
export const post = (path, fields = {}) =>
  fetchJson(path, {method: 'POST', body: JSON.stringify(fields), headers: {'Content-Type': 'application/json'}, seconds: 75});

const sentence = text =>
  text.replace(/^[a-z]+\b(?![\d_-])/, x => x[0].toUpperCase() + x.slice(1)) + (text.endsWith('.') ? '' : '.');

// -- data of the current view -----------------------------------------------------------------------------------------

const resources = new Map();

/** Returns {data, error} for a path, and refetches every `seconds` while a view uses it. Responses trigger a redraw.
 * `fields` are for a read that takes its arguments as the body of a POST. */
export function watch(path, seconds = Infinity, fields = null) {
  const key = fields ? path + ' ' + JSON.stringify(fields) : path;
  if (!resources.has(key)) resources.set(key, {});
  const resource = Object.assign(resources.get(key), {isUsed: true});
  const wait = resource.error && !(resource.error.status < 500) ? Math.min(seconds, 3) : seconds;
  const isDue = resource.receivedAt === undefined || performance.now() >= resource.receivedAt + wait * 1000;
  if (isDue && !resource.isLoading && !state.isStale && !document.hidden) {
    resource.isLoading = true;
    (fields ? post(path, fields) : fetchJson(path))
      .then(
        data => ({data, error: null}),
        error => ({error}),
      )
      .then(result => {
        Object.assign(resource, result, {isLoading: false, receivedAt: performance.now()});
        redraw();
      });
  }
  return resource;
}

/** Drops the watches that no view has used since the last call. */
export function dropUnwatched() {
  for (const [key, resource] of resources) {
    if (!resource.isUsed) resources.delete(key);
    resource.isUsed = false;
  }
}

/** Refetches everything, keeping the old data until the responses arrive. */
export function reload() {
  for (const [key, {data}] of resources) resources.set(key, {data});
  redraw();
}
