// A minimal virtual DOM, and hash routing.
// Strings always become text nodes, so cluster data can never inject markup.

/** Describes an element, for example h('a.button', {href}, 'Open'). The object with the attributes is optional.
 * `on…`: a listener. `key`: the identity among siblings. `paint`: a function that owns the content of the element. */
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  const attributes = rest[0]?.constructor === Object ? rest.shift() : {};
  const names = [...classes, attributes.class].filter(Boolean).join(' ');
  return new VirtualNode(tag || 'div', {...attributes, class: names || null}, rest);
}

class VirtualNode {
  constructor(tag, attributes, children) {
    Object.assign(this, {tag, attributes, children});
    this.identity = `${tag} ${attributes.key ?? attributes.id ?? ''}`;
  }
}

// Invisible and bidirectional control characters, which would let one name spoof another.
const deceptive = /[\0-\x08\x0b-\x1f\x7f-\x9f\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;
const visible = text => text.replace(deceptive, x => '\\u' + x.charCodeAt(0).toString(16).padStart(4, '0'));

const drawn = new WeakMap();

/** Patches `parent` to match the virtual nodes. Elements are reused, which preserves focus, selection and input. */
export function render(parent, ...content) {
  const focused = document.activeElement;
  const painters = [];
  patchChildren(parent, content, painters);
  for (const paint of painters) paint(); // after the layout is complete
  if (focused !== document.activeElement && focused?.isConnected) focused.focus({preventScroll: true}); // a move drops the focus
}

function patchChildren(parent, content, painters) {
  // An absent child still occupies its index, so later siblings keep their elements.
  const desired = flattened(content, '');
  const old = new Map([...parent.childNodes].map(node => [drawn.get(node)?.place ?? node, node]));
  const places = new Set(desired.map(([place]) => place));
  for (const [place, node] of old) if (!places.has(place)) node.remove();
  desired.forEach(([place, child], position) => {
    const isElement = child instanceof VirtualNode;
    const node = old.get(place) ?? (isElement ? document.createElement(child.tag) : document.createTextNode(''));
    old.delete(place);
    if (parent.childNodes[position] !== node) parent.insertBefore(node, parent.childNodes[position] ?? null);
    if (isElement) patchElement(node, child, painters);
    else if (node.data !== visible(String(child))) node.data = visible(String(child));
    drawn.set(node, {place, attributes: child.attributes});
  });
  while (parent.childNodes.length > desired.length) parent.lastChild.remove(); // duplicate keys
}

function flattened(content, path) {
  return content.flatMap((child, i) => {
    if (Array.isArray(child)) return flattened(child, `${path}${i}.`);
    if (child === null || child === undefined || child === false || child === '') return [];
    return [[path + (child.attributes?.key === undefined ? i : '') + ' ' + (child.identity ?? ''), child]];
  });
}

function patchElement(element, {attributes, children}, painters) {
  const before = drawn.get(element)?.attributes ?? {};
  if (attributes.paint) painters.push(() => attributes.paint(element));
  else patchChildren(element, children, painters);
  for (const name of Object.keys({...before, ...attributes})) {
    const value = attributes[name] ?? null;
    if (name === 'key' || name === 'paint' || value === (before[name] ?? null)) continue;
    if (name.startsWith('on')) element[name] = value;
    else if (name === 'value' && element.matches('input, select, textarea')) element.value = value ?? '';
    else if (value === null || (value === false && !name.startsWith('aria-'))) element.removeAttribute(name);
    else element.setAttribute(name, value === true && !name.startsWith('aria-') ? '' : value);
  }
}

// -- the address: #/view/part?name=value -------------------------------------------------------------------------------

export function address() {
  const [, path, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash);
  const decoded = part => {
    try {
      return decodeURIComponent(part);
    } catch {
      return part;
    }
  };
  return {path, parts: path.split('/').map(decoded), query: Object.fromEntries(new URLSearchParams(query))};
}

/** Returns "?name=value&…" without the empty values. */
export function queryOf(values) {
  const text = String(new URLSearchParams(Object.entries(values).filter(([, value]) => (value ?? '') !== '')));
  return text && '?' + text.replaceAll('+', '%20');
}

export const linkTo = (parts, query = {}) => '#/' + parts.map(encodeURIComponent).join('/') + queryOf(query);

/** Stores view state in the query, so it survives a reload or a copied link. */
export function setQuery(changes) {
  const {path, query} = address();
  history.replaceState(null, '', '#/' + path + queryOf({...query, ...changes}));
  redraw();
}

/** Schedules a redraw in main.js. Deferred, because `render` itself fires events such as blur. */
export const redraw = () => queueMicrotask(() => dispatchEvent(new Event('redraw')));
