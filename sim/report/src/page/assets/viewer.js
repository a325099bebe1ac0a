// The viewer: a dialog with a filterable list of requests, the selected request's headers and bodies,
// and the log lines of that moment. It uses the helpers in page.js. Recorded text is untrusted, so it
// is inserted as text nodes, never as markup.
'use strict';

const REQUEST_ROW_PX = 26;
// The number of log lines that are added at a time, on each side of the selected time.
const LOG_PAGE_LINES = 300;

// ——— Search and filters ———

// A line matches a query if it contains every word, and no word that is prefixed with a minus sign.
function parseQuery(query) {
  const words = query.toLowerCase().match(/-?"[^"]*"?|\S+/g) ?? [];
  const terms = words.map((word) => ({isExcluded: /^-./.test(word), text: word.replace(/^-(?=.)/, '').replace(/^"|"$/g, '')}))
    .filter(({text}) => text);
  const included = terms.filter(({isExcluded}) => !isExcluded).map(({text}) => text.replace(/[^\w\s]/g, '\\$&'));
  const pattern = included.length && new RegExp(`(${included.join('|')})`, 'i');
  return {
    matches: (lowercase) => terms.every(({isExcluded, text}) => lowercase.includes(text) !== isExcluded),
    highlight: (text) => make('span', {}, ...pattern
      ? text.split(pattern).map((part, index) => index % 2 ? make('mark', {}, part) : part) : [text]),
  };
}

const searchBox = (label, key) => make('input', {
  type: 'search', 'aria-label': label, 'aria-keyshortcuts': key, placeholder: `${label} ( ${key} )`, spellcheck: 'false',
});

// `options` are values, or pairs of a value and a label.
const dropdown = (label, all, options) => make('select', {'aria-label': label}, make('option', {value: ''}, all),
  ...options.map((option) => [option, option].flat()).map(([value, text]) => make('option', {value}, text)));

const distinct = (values) => [...new Set(values)].filter(Boolean).sort();

function button(text, action, attributes = {}) {
  const element = make('button', {type: 'button', ...attributes}, text);
  element.addEventListener('click', action);
  return element;
}

// ——— The list of requests. Only the visible rows are in the document. ———

class RequestList {
  constructor(requests, onSelect, onSearch) {
    Object.assign(this, {requests, onSelect, matching: requests, selected: null, query: parseQuery('')});
    this.search = searchBox('Search requests', '/');
    this.client = dropdown('Client', 'All clients', distinct(requests.map((one) => one.client)));
    this.status = dropdown('Status', 'All statuses',
      [['=failed', 'any failure'], ['=ok', 'any success'], ...distinct(requests.map((one) => one.outcome))]);
    const servers = distinct(requests.flatMap((one) => [one.backend, one.database]));
    this.server = dropdown('Served by', 'All containers', servers);
    this.server.hidden = !servers.length;
    this.count = make('p', {class: 'note count', role: 'status'});
    this.rows = make('div', {});
    this.list = make('div', {class: 'request-list', role: 'listbox', 'aria-label': 'Requests', tabindex: '0'}, this.rows);
    const filters = make('div', {class: 'filters'}, this.search, this.client, this.status, this.server, this.count);
    this.element = make('section', {class: 'requests'}, filters, this.list);

    filters.addEventListener('input', () => {
      this.filter();
      if (this.matching.length && !this.matching.includes(this.selected)) onSelect(this.matching[0]);
      else onSearch();
    });
    this.list.addEventListener('scroll', () => this.render());
    new ResizeObserver(() => this.render()).observe(this.list);
    this.list.addEventListener('click', ({target}) => {
      const row = target.closest('[role=option]');
      if (row) onSelect(this.matching[row.getAttribute('aria-posinset') - 1]);
    });
    this.element.addEventListener('keydown', (event) => {
      const page = Math.floor(this.list.clientHeight / REQUEST_ROW_PX);
      const steps = {ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page,
        ...event.target === this.list && {End: Infinity, Home: -Infinity}};
      if (!(event.key in steps) || event.target.matches('select')) return;
      event.preventDefault();
      this.move(steps[event.key]);
    });
    this.filter();
  }

  filter() {
    this.query = parseQuery(this.search.value);
    const [client, status, server] = [this.client, this.status, this.server].map(({value}) => value);
    this.matching = this.requests.filter((one) => (!client || one.client === client)
      && (!status || status === one.outcome || status === (one.isOk ? '=ok' : '=failed'))
      && (!server || one.backend === server || one.database === server)
      && this.query.matches(one.searchText));
    this.count.textContent = `${this.matching.length} of ${this.requests.length}`;
    this.rows.style.height = `${this.matching.length * REQUEST_ROW_PX}px`;
    this.reveal();
  }

  move(step) {
    const index = this.matching.indexOf(this.selected) + step;
    if (this.matching.length) this.onSelect(this.matching[Math.max(0, Math.min(index, this.matching.length - 1))]);
  }

  // Selects a request, and resets the filters if they exclude it.
  select(one) {
    this.selected = one;
    if (this.matching.includes(one)) return this.reveal();
    for (const control of [this.search, this.client, this.status, this.server]) control.value = '';
    this.filter();
  }

  reveal() {
    const {list} = this;
    const top = this.matching.indexOf(this.selected) * REQUEST_ROW_PX;
    const bottom = top + REQUEST_ROW_PX - list.clientHeight;
    const nearest = Math.min(top, Math.max(bottom, list.scrollTop));
    list.scrollTop = Math.abs(nearest - list.scrollTop) > REQUEST_ROW_PX ? (top + bottom) / 2 : nearest;
    this.render();
  }

  render() {
    const first = Math.max(0, Math.floor(this.list.scrollTop / REQUEST_ROW_PX));
    const visible = this.matching.slice(first, first + Math.ceil(this.list.clientHeight / REQUEST_ROW_PX) + 1);
    this.rows.replaceChildren(...visible.map((one, index) => make('div', {
      role: 'option', id: `request-${one.place}`, 'aria-selected': one === this.selected,
      'aria-posinset': first + index + 1, 'aria-setsize': this.matching.length,
      style: `top: ${(first + index) * REQUEST_ROW_PX}px; line-height: ${REQUEST_ROW_PX}px`, title: one.title,
    }, make('small', {}, clock(one.sent)), make('b', {class: one.isOk ? 'good' : 'bad'}, one.outcome),
    this.query.highlight(one.title), make('small', {}, span(one.latency)))));
    this.list.setAttribute('aria-activedescendant', visible.includes(this.selected) ? `request-${this.selected.place}` : '');
  }
}

// ——— The merged log of all containers ———

class LogPane {
  constructor(lines, dropped) {
    this.lines = lines;
    this.dropped = dropped ? `; ${dropped} other lines were not recorded` : '';
    this.search = searchBox('Search logs', 'l');
    this.container = dropdown('Container', 'All containers', distinct(lines.map(({host}) => host)));
    this.count = make('p', {class: 'note count', role: 'status'});
    this.log = make('div', {class: 'log', role: 'region', 'aria-label': 'Log lines', tabindex: '0'});
    const filters = make('div', {class: 'filters'}, this.search, this.container, this.count);
    this.element = make('section', {class: 'logs'}, filters, this.log);
    filters.addEventListener('input', () => this.show(this.markers));
  }

  selectContainer(host) {
    if (![...this.container.options].some(({value}) => value === host)) this.container.append(make('option', {value: host}, host));
    this.container.value = host;
  }

  // `markers` are one or two pairs of a time and a label. The lines between them are highlighted.
  show(markers) {
    this.markers = markers;
    const [query, host] = [parseQuery(this.search.value), this.container.value];
    const lines = this.lines.filter((line) => (!host || line.host === host) && query.matches(line.searchText));
    this.count.textContent = `${lines.length} of ${this.lines.length} lines${this.dropped}`;
    const indexAfter = (isBefore) => lines.findLastIndex(isBefore) + 1;
    const start = indexAfter(({time}) => time < markers[0][0]);
    const end = markers[1] ? indexAfter(({time}) => time <= markers[1][0]) : start;
    const row = (index) => make('div', {class: index >= start && index < end ? 'line during' : 'line'},
      make('time', {}, clock(lines[index].time)), ' ', make('b', {}, lines[index].host), ' ', query.highlight(lines[index].text));
    // Returns the first or last page of a range of lines, with a button for the rest.
    const page = (from, to, isLast) => {
      const length = Math.min(to - from, LOG_PAGE_LINES);
      const rows = Array.from({length}, (_, index) => row((isLast ? to - length : from) + index));
      if (length === to - from) return rows;
      const more = button(`Show ${isLast ? 'earlier' : 'later'} lines (${to - from - length})`, () => {
        const offset = rows[0].offsetTop - this.log.scrollTop;
        more.replaceWith(...isLast ? page(from, to - length, true) : page(from + length, to, false));
        this.log.scrollTop = rows[0].offsetTop - offset;
        this.log.focus({preventScroll: true});
      });
      return isLast ? [more, ...rows] : [...rows, more];
    };
    const [first, ...others] = markers.map(([time, label]) => make('div', {class: 'marker'}, `${clock(time)} ◂ ${label}`));
    this.log.replaceChildren(...page(0, start, true), first, ...page(start, end, false), ...others, ...page(end, lines.length, false));
    this.log.scrollTop = first.offsetTop - this.log.clientHeight / 3;
  }
}

// ——— One request ———

// Indents JSON without parsing it, which would round large numbers and reject truncated text.
function indentJson(text) {
  if (!/^\s*[[{]\s*["[{]/.test(text) || text.trim().includes('\n')) return text;
  let depth = 0;
  const newline = () => `\n${'  '.repeat(Math.max(0, Math.min(depth, 16)))}`;
  return text.replace(/"(?:\\.|[^"\\])*"?|\[\]|\{\}|[[{,:]\s*|[\]}]/g, (token) => {
    if (token[0] === '"' || token === '[]' || token === '{}') return token;
    if (token[0] === ':') return ': ';
    if (token[0] === ',') return `,${newline()}`;
    depth += '[{'.includes(token[0]) ? 1 : -1;
    return '[{'.includes(token[0]) ? token[0] + newline() : newline() + token;
  });
}

function exchangeView(run, one, query) {
  const {exchange} = one;
  const details = run.data.details[one.place] ?? {};
  const note = (text) => make('p', {class: 'note'}, text);
  const block = (heading, text) => text ? [make('h3', {}, heading), make('pre', {}, query.highlight(text))] : [];
  const message = (heading, firstLine, {headers, body, body_bytes: bytes}) => [
    make('h3', {}, heading),
    make('pre', {}, make('b', {}, query.highlight(firstLine)),
      ...headers.flatMap(([name, value]) => ['\n', make('i', {}, query.highlight(`${name}: `)), query.highlight(value)])),
    body ? make('pre', {}, query.highlight(indentJson(body))) : null,
    bytes && !body ? note(`A binary body of ${bytes} bytes.`) : null,
    body.endsWith('…') ? note(`The body is truncated. It has ${bytes} bytes.`) : null,
  ];
  const [status, content] = exchange?.response ?? [];
  const parts = exchange ? [
    ...message('Request', `${exchange.method} ${exchange.url}`, exchange.request),
    ...content ? message('Response', [status, exchange.redirected_to].filter(Boolean).join(' after a redirect to '), content) : [],
    ...block(content ? 'Error' : 'No response', exchange.error),
  ] : [
    ...block('Request', details.request), ...block('Response', details.response),
    one.reported ? null : note('The headers and bodies of this request were not recorded.'),
  ];
  return make('div', {class: 'exchange', tabindex: '0', role: 'region', 'aria-label': 'Request and response'},
    ...parts, ...block('Operation', details.operation));
}

function summaryView(run, one) {
  const rows = [
    ['operation', one.label], ['outcome', one.outcome], ['latency', span(one.latency)], ['sent', clock(one.sent)],
    [one.label ? 'process' : 'client', one.client],
    ['backend', one.backend], ['database', one.database], ['why it is notable', run.data.details[one.place]?.why],
  ].filter(([, value]) => value);
  return make('dl', {}, ...rows.map(([name, value]) => make('div', {}, make('dt', {}, name), make('dd', {}, value))));
}

// Returns the request's trace if it was recorded, otherwise the command that produces it.
function traceView({article, data}, place) {
  const trace = article.querySelector(`template[data-request="${place}"]`);
  if (trace) return [make('h3', {}, 'Trace'), make('div', {class: 'path'}, trace.content.cloneNode(true))];
  if (!data.why) return [];
  const command = make('p', {class: 'command'}, make('span', {}, 'Trace this request'), ' ',
    make('code', {}, `${data.why} --trace-request ${place}`));
  addCopy(command);
  return [command];
}

// ——— The dialog ———

class Viewer {
  static async load(run) {
    const bytes = Uint8Array.from(atob(run.article.querySelector('.compressed').textContent), (char) => char.charCodeAt(0));
    const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate'));
    return new Viewer(run, await new Response(stream).json());
  }

  constructor(run, {log, dropped_lines: dropped, exchanges}) {
    this.run = run;
    const decode = (isOk) => (point) => {
      const [one, exchange] = [request(run, point), exchanges[point[0]]];
      const contents = [exchange?.request, exchange?.response?.[1]].filter(Boolean);
      const searchText = [
        one.outcome, one.client, one.backend, one.database, one.label, exchange && `${exchange.method} ${exchange.url}`,
        exchange?.error, ...contents.flatMap(({headers, body}) => [...headers.map((header) => header.join(': ')), body, indentJson(body)]),
      ];
      const title = exchange ? `${exchange.method} ${exchange.url.replace(/^\w+:\/\/[^/]*/, '')}` : one.label ?? one.client;
      return {...one, isOk, exchange, title, endedUs: point[1] + point[2], searchText: [title, ...searchText].join('\n').toLowerCase()};
    };
    const requests = [...run.data.ok.map(decode(true)), ...run.data.failed.map(decode(false))].sort((a, b) => a.place - b.place);
    const lines = Object.entries(log).flatMap(([host, entries]) => {
      let us = 0;
      return entries.map(([delta, text]) => ({time: ms(us += delta), host, text, searchText: `${host} ${text}`.toLowerCase()}));
    });
    this.logs = new LogPane(lines.sort((a, b) => a.time - b.time), dropped);
    this.requests = new RequestList(requests, (one) => {
      history.replaceState(null, '', address(run, {request: one.place}));
      this.select(one);
    }, () => this.select(this.requests.selected, {isListed: false}));
    this.title = make('h2', {id: 'dialog-title'});
    this.detail = make('div', {class: 'detail'});
    this.logs.container.addEventListener('input', () => {
      if (this.isLog) goTo(run, {t: seconds(this.logs.markers[0][0]), log: this.logs.container.value}, {replace: true});
    });
  }

  open(isLog, ...children) {
    this.isLog = isLog;
    const hint = make('p', {class: 'note hint'}, isLog ? '' : 'j and k select the next and previous request. ', '-word excludes a word.');
    const title = make('div', {class: 'title'}, this.title, hint, button('Close', () => dialog.close()));
    dialog.replaceChildren(title, make('div', {class: isLog ? 'viewer' : 'viewer with-requests'}, ...children));
    if (!dialog.open) dialog.showModal();
  }

  // Opens a request, or the list of requests if `place` is null.
  openRequest(place) {
    const {requests} = this;
    const one = place === null ? requests.selected ?? requests.requests[0] : requests.requests.find((one) => one.place === place);
    if (!one) return dialog.close();
    if (this.isLog) this.logs.selectContainer('');
    this.open(false, requests.element, this.detail);
    this.select(one);
    (place === null ? requests.search : requests.list).focus();
  }

  select(one, {isListed = true} = {}) {
    if (isListed) this.requests.select(one);
    this.title.textContent = `${capitalize(one.noun)} ${one.place}`;
    const hadFocus = this.detail.contains(document.activeElement);
    const columns = make('div', {class: 'columns'}, exchangeView(this.run, one, this.requests.query), this.logs.element);
    this.detail.replaceChildren(summaryView(this.run, one), columns, ...one.reported ? [] : traceView(this.run, one.place));
    this.logs.show([[one.sent, one.reported ? 'invoked' : 'request sent'], [ms(one.endedUs), one.outcome]]);
    if (hadFocus) this.requests.list.focus();
  }

  // Opens the log of a container, or of all containers if `host` is empty, at the given time.
  openLog(host, time) {
    this.title.textContent = host ? `Log of ${host}` : 'Logs';
    if (!(this.isLog && dialog.open && dialog.contains(this.title))) {
      this.open(true, this.logs.element);
      (host ? this.logs.log : this.logs.search).focus();
    }
    this.logs.selectContainer(host);
    this.logs.show([[time, 'here']]);
  }

  // Returns the action of a keyboard shortcut, if there is one.
  shortcut(key) {
    const searchLogs = () => this.logs.search.focus();
    if (this.isLog) return {'/': searchLogs, 'l': searchLogs}[key];
    const {requests} = this;
    return {'/': () => requests.search.focus(), 'l': searchLogs, 'j': () => requests.move(1), 'k': () => requests.move(-1)}[key];
  }
}
