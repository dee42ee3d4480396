// Key browser for the store. Listing queries every partition, so it loads only on demand.
import {actionButton, actionCard, riskOfWrite} from './actions.js';
import {fetchJson, may, prefixes, reload, watch} from './api.js';
import {h, linkTo, queryOf} from './dom.js';
import * as format from './format.js';
import {button, card, cursorPager, empty, facts, heading, loaded, note, table} from './components.js';

const previewBytes = 64 * 1024;
const pathOf = key => '/v1/kv/' + encodeURIComponent(key);
const parentOf = key => key.slice(0, key.lastIndexOf('/') + 1);

/** Returns [text, link] for each parent prefix of a key. */
function breadcrumbsOf(key) {
  const parts = key.split('/').slice(0, -1);
  return [
    ['Keys', '#/keys'],
    ...parts.map((part, i) => [part || '(empty)', linkTo(['keys'], {prefix: parts.slice(0, i + 1).join('/') + '/'})]),
  ];
}

export function keysView(_, {key, prefix = '', after}) {
  if (key) return keyPage(key);
  const onsubmit = event => {
    event.preventDefault();
    location.hash = linkTo(['keys'], {prefix: event.target.elements.prefix.value});
  };
  return [
    heading(
      prefix ? breadcrumbsOf(prefix.replace(/\/$/, '')) : [],
      prefix || 'Keys',
      may('write') && actionButton('New key', create(parentOf(prefix) || prefixes()[0])),
      button('Reload', reload),
    ),
    h(
      'form.filters',
      {onsubmit},
      h('input', {
        type: 'search',
        name: 'prefix',
        value: prefix,
        placeholder: 'Prefix',
        'aria-label': 'Prefix of the keys',
        autocapitalize: 'off',
        spellcheck: 'false',
      }),
      h('button', 'List'),
    ),
    card(
      'keys',
      null,
      null,
      loaded(watch('/v1/kv' + queryOf({prefix, after, shallow: true, keys_only: true, limit: 50})), page =>
        keyList(page, parentOf(prefix)),
      ),
    ),
  ];
}

function keyList({prefixes: children = [], items, next}, parent) {
  const rows = [...children.map(key => ({key, isPrefix: true})), ...items];
  return [
    rows.length === 0
      ? empty(next ? 'This page is empty. Further keys may follow.' : 'There is no such key.')
      : table(
          '',
          [
            {
              title: 'Name',
              class: 'text',
              cell: ({key, isPrefix}) =>
                h(
                  'a',
                  {class: isPrefix && 'prefix', href: linkTo(['keys'], isPrefix ? {prefix: key} : {key})},
                  key.slice(parent.length) || key,
                ),
            },
            {
              title: 'Kind',
              class: 'narrow',
              cell: x => h('span.dim', x.isPrefix ? 'prefix' : x.lease ? 'key with a lease' : 'key'),
            },
            {title: 'Revision', class: 'number narrow wide', cell: x => x.revision},
          ],
          rows,
        ),
    cursorPager(next),
  ];
}

function keyPage(key) {
  const found = watch(pathOf(key) + queryOf({preview: previewBytes}));
  return [
    heading(breadcrumbsOf(key), key.slice(parentOf(key).length) || key, button('Reload', reload)),
    card(
      'key',
      null,
      null,
      loaded(found, item => [
        facts([
          ['Key', item.key],
          ['Size', format.size(item.size)],
          ['Revision', item.revision],
          ['Lease', item.lease ?? 'none'],
        ]),
        h(
          '.inset.value',
          item.value_base64 !== undefined &&
            note('unknown', 'The value is not text. These are its bytes in hexadecimal.'),
          item.truncated &&
            note('unknown', `This is only the first ${format.size(previewBytes)}. Run kommanderctl get for all of it.`),
          h('pre', {tabindex: 0}, item.value ?? hexadecimal(item.value_base64)),
        ),
      ]),
    ),
    may('write') && found.data && !found.error && keyActions(found.data),
  ];
}

const hexadecimal = base64 => [...atob(base64)].map(x => x.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');

function create(parent = '') {
  return {
    title: 'New key',
    verb: 'Create',
    fields: [
      {name: 'key', label: 'Key', value: parent},
      {name: 'value', label: 'Value', lines: 6},
    ],
    risk: async ({key}) =>
      key === parent || key === ''
        ? Promise.reject(new Error('Enter the name of the key.'))
        : riskOfWrite('The store creates the key, unless it exists.'),
    run: async ({key, value}) =>
      `The key has the revision ${(await fetchJson(pathOf(key), {method: 'PUT', body: value, headers: {'If-None-Match': '*'}})).revision}.`,
    after: ({key}) => (location.hash = linkTo(['keys'], {key})),
  };
}

function keyActions({key, value, truncated, revision, lease}) {
  const headers = {'If-Match': `"${revision}"`};
  const edit = {
    title: 'Change ' + key,
    verb: 'Save',
    fields: [{name: 'value', label: 'Value', lines: 10, value}],
    risk: () => riskOfWrite('The store replaces the value, unless it has changed since the console has read it.'),
    run: async ({value}) =>
      `The key has the revision ${(await fetchJson(pathOf(key) + queryOf({lease}), {method: 'PUT', body: value, headers})).revision}.`,
  };
  const remove = {
    title: 'Delete ' + key,
    verb: 'Delete',
    risk: () =>
      riskOfWrite('The store deletes the key, unless it has changed since the console has read it.', 'delete'),
    run: async () => {
      await fetchJson(pathOf(key), {method: 'DELETE', headers});
      return 'The key is deleted.';
    },
    after: () => (location.hash = linkTo(['keys'], {prefix: parentOf(key)})),
  };
  const isEditable = value !== undefined && !truncated && !value.includes('\r'); // a text area would drop carriage returns
  return actionCard(
    [isEditable && ['Change', 'Edits the value as text.', edit]],
    [['Delete', 'Removes the key with its value.', remove]],
  );
}
