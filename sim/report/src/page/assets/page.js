// Adds charts to the page, and opens the viewer in viewer.js. Strings from logs and files are
// untrusted, so they are inserted as text nodes, never as markup.
//
// The URL fragment holds the current view so that it can be shared: `#t=27&log=db`,
// `#request=812`, or `#run-2&t=27` and `#run-2&experiment=1` on a page with several runs.
'use strict';

const root = document.documentElement;
const dialog = document.querySelector('dialog');

// ——— Formatting ———

const make = (tag, attributes, ...children) => {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.filter((child) => child !== null && child !== undefined));
  return element;
};
const ms = (us) => us / 1000;
const seconds = (time, digits = 3) => (time / 1000).toFixed(digits);
const clock = (time, digits) => `${seconds(time, digits)} s`;
const span = (time) => time < 1000 ? `${Number(time.toFixed(1))} ms` : `${Number((time / 1000).toFixed(2))} s`;
const faultName = (fault) => `${fault.targets.join(', ')}: ${fault.what}`;
const tip = (title, lines) =>
  make('div', {class: 'tip'}, make('b', {}, title), ...lines.filter(Boolean).map((line) => make('div', {}, line)));
const capitalize = (text) => text[0].toUpperCase() + text.slice(1);
const font = () => getComputedStyle(document.body).fontFamily;

// ——— Runs ———

const runs = [...document.querySelectorAll('article')].map((article) => {
  const data = JSON.parse(article.querySelector('.data').textContent);
  const first = data.phases.length ? ms(data.phases[0].from) : 0;
  const last = ms(data.end);
  // Skip most of the startup, which can be long compared with the phases.
  // Programs can report operations before the first phase.
  const earliest = [data.ok[0], data.failed[0]].filter(Boolean).map((point) => ms(point[1]));
  const start = Math.max(0, Math.min(first, ...earliest) - (last - first) / 20);
  return {article, data, name: article.dataset.name, first, last, start};
});

// Decodes a point into an object with named fields.
function request({data}, [place, sent, latency, outcome, client, backend, database, label, reported]) {
  const name = (place) => place < 0 ? null : data.names[place];
  return {
    place, sent: ms(sent), latency: ms(latency), outcome: name(outcome), client: name(client), backend: name(backend),
    database: name(database), label: name(label), reported, noun: reported ? 'operation' : 'request',
  };
}

// ——— Charts: each panel is a box on the page, and all panels share one canvas ———

const key = (colour, text, kind = '') =>
  make('span', {}, make('i', {style: `background: ${colour}`, class: kind}), text);
const hint = (text) => make('span', {class: 'hint'}, text);
const cross = (text) => make('span', {}, make('i', {class: 'cross'}, '✕'), text);

const CROSS = 'path://M1 0L5 4L9 0L10 1L6 5L10 9L9 10L5 6L1 10L0 9L4 5L0 1Z';
const ROW = 24;

// Renders a bar whose label stays visible when the bar extends beyond the viewport. The first
// `taken` pixels of the row already hold a label.
function bar(params, api, {from, to, row, text, wide, colour, ink, taken = 0}) {
  const {x, y, width} = params.coordSys;
  const left = Math.max(api.coord([from, 0])[0], x);
  const right = Math.min(Math.max(api.coord([to, 0])[0], left + 3), x + width);
  if (right <= x || left >= x + width) return undefined;
  const shape = {x: left, y: y + row * ROW + 2, width: right - left, height: ROW - 4, r: 3};
  const children = [{type: 'rect', shape, style: {fill: colour}}];
  if (text) {
    const at = wide ? Math.max(x, Math.min(left, x + width - wide)) : Math.max(left, x + taken);
    const room = (wide || right - Math.max(left, x + taken)) - 12;
    const style = {text, x: at + 6, y: y + row * ROW + ROW / 2, fill: ink, font: `12px ${font()}`,
      verticalAlign: 'middle', width: room, overflow: 'truncate'};
    // Omit a label that would be truncated to a fragment.
    if (room > Math.min(text.length * 7, 48)) children.push({type: 'text', style});
  }
  return {type: 'group', children};
}

// The charts of one run, or of several runs aligned at the start of their first phases.
class Charts {
  constructor(box, runs) {
    Object.assign(this, {box, runs, panels: [], moment: null});
    const [{first}] = runs;
    this.start = Math.min(...runs.map((run) => run.start - run.first + first));
    this.last = Math.max(...runs.map((run) => run.last - run.first + first));
    this.shown = [this.start, this.last];
    // Bounds of the latency axis, in powers of ten of milliseconds.
    const points = runs.flatMap(({data}) => [...data.ok, ...data.failed]);
    const latencies = points.map((point) => ms(point[2])).filter((latency) => latency > 0);
    const decade = (round, latency) => 10 ** round(Math.log10(latency));
    this.least = Math.max(0.1, decade(Math.floor, latencies.reduce((a, b) => Math.min(a, b), 1)));
    this.most = Math.max(100 * this.least, decade(Math.ceil, latencies.reduce((a, b) => Math.max(a, b), 1)));

    const canvas = make('div', {class: 'canvas'});
    box.append(canvas);
    for (const run of runs) {
      this.timeline(run);
      if (run.data.ok.length + run.data.failed.length) this.latency(run);
    }
    const most = Math.max(...runs.map(({data}) => data.served.length));
    for (let at = 0; at < most; at += 1) {
      for (const run of runs) if (run.data.served[at]) this.served(run, run.data.served[at]);
    }
    // With several runs, the lanes appear in each run's own section.
    if (runs.length === 1 && runs[0].data.lanes.length) this.lanes(runs[0]);

    this.whole = make('button', {type: 'button', class: 'whole', hidden: ''}, 'Show the whole run');
    this.whole.addEventListener('click', () => this.zoom(this.start, this.last));
    this.panels[0].plot.before(this.whole);
    this.chart = echarts.init(canvas, null, {renderer: 'canvas', devicePixelRatio: Math.max(2, devicePixelRatio)});
    this.chart.on('click', (event) => {
      const gridIndex = this.chart.getOption().series[event.seriesIndex].xAxisIndex;
      const [time] = this.chart.convertFromPixel({gridIndex}, [event.event.offsetX, event.event.offsetY]);
      this.panels[gridIndex].click?.(event, time);
    });
    this.chart.on('datazoom', () => {
      const {startValue, endValue} = this.chart.getOption().dataZoom[0];
      this.shown = [startValue, endValue];
      // ECharts rounds to milliseconds.
      this.whole.hidden = endValue - startValue > this.last - this.start - 2;
    });
    this.draw();
    let width = box.clientWidth;
    new ResizeObserver(() => {
      if (box.clientWidth && box.clientWidth !== width) this.draw();
      width = box.clientWidth;
    }).observe(box);
  }

  // Converts a run's timestamp to a position on the shared axis.
  at(run, us) {
    return ms(us) - run.first + this.runs[0].first;
  }

  panel(run, kind, heading, key, options) {
    const plot = make('div', {class: 'plot'});
    const whose = this.runs.length > 1 ? `${run.name}: ${heading}` : heading;
    const title = make('figcaption', {}, make('h2', {}, whose), make('p', {class: 'key'}, ...key));
    this.box.append(make('figure', {class: `panel ${kind}`}, title, plot));
    this.panels.push({run, plot, hasTimes: true, y: {type: 'value', show: false}, series: () => [], ...options});
    return plot;
  }

  // Phases take the first row. Each fault goes in the first row below with space for its bar and
  // label.
  rows(run, width) {
    const pen = document.createElement('canvas').getContext('2d');
    pen.font = `12px ${font()}`;
    const x = (us) => (this.at(run, us) - this.start) / (this.last - this.start) * width;
    const ends = [];
    return run.data.faults.map((fault) => {
      const text = faultName(fault);
      const wide = Math.min(pen.measureText(text).width + 16, width);
      const from = Math.min(x(fault.from), width - wide);
      let row = ends.findIndex((end) => end <= from);
      if (row < 0) row = ends.push(0) - 1;
      ends[row] = Math.max(x(fault.to), from + wide) + 4;
      return {fault, text, wide, row: row + 1};
    });
  }

  timeline(run) {
    const {phases, faults} = run.data;
    const all = [...phases, ...faults];
    let placed = [];
    const plot = this.panel(run, 'timeline', 'Phases and faults', [hint('click to zoom')], {
      // The panels below have the time axis, if there are any.
      hasTimes: !(run.data.ok.length + run.data.failed.length + run.data.lanes.length),
      before: () => {
        placed = this.rows(run, plot.clientWidth);
        const most = placed.reduce((most, {row}) => Math.max(most, row), 0);
        plot.style.height = `${(most + 1) * ROW}px`;
      },
      series: (colour) => [{
        type: 'custom',
        data: all.map((one) => [this.at(run, one.from), this.at(run, one.to)]),
        encode: {x: [0, 1]},
        renderItem(params, api) {
          const phase = phases[params.dataIndex];
          const bars = phase ? {row: 0, text: phase.what, colour: colour('phase')}
            : {...placed[params.dataIndex - phases.length], colour: colour('down')};
          return bar(params, api, {...bars, from: api.value(0), to: api.value(1), ink: colour('ink')});
        },
        tooltip: {formatter: ({dataIndex}) => {
          const one = all[dataIndex];
          return tip(one.targets.length ? faultName(one) : one.what, [`${clock(ms(one.from))} to ${clock(ms(one.to))}`]);
        }},
      }],
      click: ({dataIndex}) => {
        const one = all[dataIndex];
        const around = (one.to - one.from) / 20 || 1e6; // 1 s around an instant
        this.zoom(this.at(run, one.from - around), this.at(run, one.to + around));
      },
    });
  }

  latency(run) {
    const {data} = run;
    // Notable requests are circled and rendered on top.
    const notable = [...data.ok, ...data.failed].filter((point) => point[0] in data.details);
    const anomalous = new Set(data.anomalous);
    const kinds = [
      {name: 'ok', list: data.ok.filter((point) => !anomalous.has(point[0])), colour: 'point', size: 5, opacity: 0.55},
      {name: 'failed', list: data.failed, colour: 'bad', size: 9, symbol: CROSS},
      {name: data.anomaly, list: data.ok.filter((point) => anomalous.has(point[0])), colour: 'bad', size: 11, symbol: 'diamond'},
      {name: 'notable', list: notable, size: 15, border: 'ink'},
    ].filter(({list}) => list.length);
    const keys = kinds.map(({name}) => ({
      'ok': key('var(--point)', name, 'dot'), 'failed': cross(name), 'notable': key('none', name, 'ring'),
    })[name] ?? key('var(--bad)', name, 'diamond'));
    this.panel(run, 'latency', `Latency of each ${data.noun}`, [...keys, hint(`click a point to see its ${data.noun}`)], {
      y: {type: 'log', min: this.least, max: this.most, axisLabel: {formatter: span}},
      series: (colour) => kinds.map(({name, list, symbol, size, opacity, border, ...kind}, at) => ({
        type: 'scatter',
        name,
        data: list.map((point) => [this.at(run, point[1]), Math.max(ms(point[2]), this.least)]),
        symbol: symbol ?? 'circle',
        symbolSize: list.length > 500 ? size : size + 2,
        itemStyle: {
          // A transparent fill keeps the ring clickable and the point inside it visible.
          color: kind.colour ? colour(kind.colour) : 'rgba(0, 0, 0, 0)', opacity,
          borderColor: border && colour(border), borderWidth: border ? 2 : 0,
        },
        large: list.length > 4000,
        progressive: 0,
        z: 3 + at,
        tooltip: {formatter: ({dataIndex}) => {
          const one = request(run, list[dataIndex]);
          const served = [one.backend, one.database].filter(Boolean).join(', ');
          return tip(`${span(one.latency)} · ${one.outcome}`,
            [one.label, served, `${one.noun} ${one.place} of ${one.client}`, `sent at ${clock(one.sent)}`]);
        }},
      })),
      click: ({seriesName, dataIndex}) => {
        const {list} = kinds.find(({name}) => name === seriesName);
        goTo(run, {request: list[dataIndex][0]});
      },
    });
  }

  served(run, {by, from, step, servers, failed}) {
    const all = servers.map((server, place) => ({...server, colour: `server-${place}`}));
    if (failed.some((count) => count > 0)) all.push({name: 'failed', counts: failed, colour: 'bad'});
    const keys = all.map((one) => key(`var(--${one.colour})`, one.name));
    const perSecond = (count) => Number((count / (step / 1e6)).toFixed(1));
    const column = (at) => from + at * step;
    // Stack the series of one panel.
    const stack = `${this.panels.length}`;
    this.panel(run, 'served', `${capitalize(run.data.noun)}s per second${by && `, by ${by}`}`, keys, {
      y: {type: 'value', min: 0, splitNumber: 3, minInterval: 1},
      tooltip: {trigger: 'axis'},
      tip([{dataIndex}]) {
        const at = Math.floor(dataIndex / 2);
        return tip(`${clock(ms(column(at)), 1)} to ${clock(ms(column(at + 1)), 1)}`,
          all.map(({name, counts}) => `${name}: ${perSecond(counts[at])}/s`));
      },
      series: (colour) => all.map((one) => ({
        type: 'line',
        name: one.name,
        stack,
        symbol: 'none',
        lineStyle: {width: 0},
        areaStyle: {color: colour(one.colour), opacity: 1},
        itemStyle: {color: colour(one.colour)},
        // Each column is flat. It ends just before the next one starts, because ECharts stacks
        // points with equal times.
        data: one.counts.flatMap((count, at) => [
          [this.at(run, column(at)), perSecond(count)],
          [this.at(run, Math.min(column(at + 1), run.data.end)) - 0.001, perSecond(count)],
        ]),
      })),
    });
  }

  lanes(run) {
    const {data} = run;
    const states = data.lanes.flatMap((lane, row) => lane.states.map((state) => ({...state, row, lane: lane.name})));
    const words = {ready: 'ready', changing: 'starting or stopping', down: 'down'};
    const keys = Object.keys(words).map((is) => key(`var(--${is})`, words[is]));
    if (data.lanes_all > data.lanes.length) {
      keys.push(make('span', {}, `${data.lanes.length} of ${data.lanes_all}, with the most state changes`));
    }
    keys.push(hint('click to open the log'));
    const plot = this.panel(run, 'lanes', data.are_pods ? 'Pods' : 'Containers', keys, {
      series: (colour) => [{
        type: 'custom',
        data: states.map((state) => [this.at(run, state.from), this.at(run, state.to)]),
        encode: {x: [0, 1]},
        renderItem(params, api) {
          const {row, status, is} = states[params.dataIndex];
          const text = is === 'ready' ? '' : status;
          const taken = plot.children[row].firstChild.offsetWidth + 8;
          const [from, to] = [api.value(0), api.value(1)];
          return bar(params, api, {from, to, row, text, colour: colour(is), ink: colour('ink'), taken});
        },
        tooltip: {formatter: ({dataIndex}) => {
          const {lane, status, is, from, to} = states[dataIndex];
          const ready = is === 'ready' ? '' : ', not ready';
          return tip(`${lane}: ${status}${ready}`, [`${clock(ms(from))} to ${clock(ms(to))}`]);
        }},
      }],
      click: ({dataIndex}, time) =>
        goTo(run, {t: seconds(time - this.runs[0].first + run.first), log: states[dataIndex].lane}),
    });
    plot.append(...data.lanes.map(({name}) => {
      const button = make('button', {type: 'button'}, name);
      button.addEventListener('click', () => goTo(run, {t: seconds(this.moment ?? run.first), log: name}));
      return make('div', {class: 'lane'}, button);
    }));
  }

  // The background layer: fault bands, phase boundaries and the time selected in the URL.
  background(run, colour) {
    const {faults, phases} = run.data;
    const bands = faults.map(({from, to}) => ({from, to, colour: 'down'}));
    const lines = phases.map(({from}) => ({from, to: from, colour: 'line'}));
    if (this.moment !== null) lines.push({from: 1000 * this.moment, to: 1000 * this.moment, colour: 'accent', wide: 2});
    const all = [...bands, ...lines];
    return {
      type: 'custom', silent: true, z: 0, clip: true, tooltip: {show: false},
      data: all.map(({from, to}) => [this.at(run, from), this.at(run, to)]), encode: {x: [0, 1]},
      renderItem(params, api) {
        const {y, height} = params.coordSys;
        const [from, to] = [0, 1].map((at) => api.coord([api.value(at), 1])[0]);
        const one = all[params.dataIndex];
        if (params.dataIndex < bands.length) {
          const shape = {x: from, y, width: Math.max(to - from, 2), height};
          return {type: 'rect', shape, style: {fill: colour(one.colour), opacity: 0.4}};
        }
        const style = {stroke: colour(one.colour), lineWidth: one.wide ?? 1};
        return {type: 'line', shape: {x1: from, y1: y, x2: from, y2: y + height}, style};
      },
    };
  }

  draw() {
    const {panels} = this;
    const styles = getComputedStyle(root);
    const colour = (name) => styles.getPropertyValue(`--${name}`).trim();
    for (const {before} of panels) before?.();
    const box = this.box.getBoundingClientRect();
    const places = panels.map(({plot}) => plot.getBoundingClientRect());
    const text = {color: colour('quiet'), fontSize: 12, fontFamily: font()};
    this.chart.resize({width: box.width, height: box.height});
    this.chart.setOption({
      animation: false,
      useUTC: true,
      tooltip: {
        // The axis tooltip. Points and bars define their own.
        formatter: (all) => panels[all[0].axisIndex].tip(all),
        confine: true, transitionDuration: 0, backgroundColor: colour('paper'), borderColor: colour('line'),
        textStyle: {...text, color: colour('ink'), fontSize: 13}, axisPointer: {lineStyle: {color: colour('quiet')}},
      },
      axisPointer: {link: [{xAxisIndex: 'all'}]},
      dataZoom: {
        type: 'inside', xAxisIndex: panels.map((_, at) => at), filterMode: 'none',
        startValue: this.shown[0], endValue: this.shown[1],
        zoomOnMouseWheel: 'ctrl', moveOnMouseMove: 'shift', moveOnMouseWheel: false, preventDefaultMouseMove: false,
      },
      grid: panels.map(({tooltip}, at) => ({
        left: places[at].left - box.left, top: places[at].top - box.top,
        width: places[at].width, height: places[at].height, tooltip,
      })),
      xAxis: panels.map(({hasTimes}, gridIndex) => ({
        gridIndex, type: 'time', min: this.start, max: this.last, axisTick: {show: false}, splitLine: {show: false},
        axisLine: {show: hasTimes, lineStyle: {color: colour('line')}},
        axisLabel: {...text, show: hasTimes, hideOverlap: true, formatter: (time) => clock(time, time % 1000 ? 1 : 0)},
      })),
      yAxis: panels.map(({y}, gridIndex) => ({
        gridIndex, axisLine: {show: false}, axisTick: {show: false}, splitLine: {lineStyle: {color: colour('line')}},
        ...y,
        axisLabel: {...text, ...y.axisLabel},
      })),
      series: panels.flatMap(({run, series}, at) =>
        [this.background(run, colour), ...series(colour)].map((one) => ({...one, xAxisIndex: at, yAxisIndex: at}))),
    }, {notMerge: true});
  }

  zoom(from, to) {
    const [startValue, endValue] = [Math.max(from, this.start), Math.min(to, this.last)];
    this.chart.dispatchAction({type: 'dataZoom', startValue, endValue});
  }

  // Marks a time in the run and zooms in on it.
  lookAt(moment) {
    if (moment === this.moment) return;
    this.moment = moment;
    this.draw();
    if (moment === null) return;
    const around = Math.max((this.last - this.start) / 10, 2000);
    this.zoom(moment - around, moment + around);
  }
}

// ——— Commands ———

function addCopy(command) {
  const button = make('button', {type: 'button'}, 'Copy');
  const code = command.querySelector('code');
  button.addEventListener('click', async () => {
    try {
      await navigator.clipboard.writeText(code.textContent);
      button.textContent = 'Copied';
    } catch {
      getSelection().selectAllChildren(code);
    }
  });
  command.append(button);
}

// ——— URL fragment ———

const overview = document.getElementById('overview');
const rendered = new Map();

const address = (run, more) => '#' + [
  ...overview ? [run.article.id] : [],
  ...run.experiment ? [`experiment=${run.experiment}`] : [],
  ...Object.entries(more).map(([what, value]) => `${what}=${encodeURIComponent(value).replaceAll('%3A', ':')}`),
].join('&');

function goTo(run, more, {replace = false} = {}) {
  if (replace) location.replace(address(run, more));
  else location.hash = address(run, more);
}

const visibleRun = () => runs.find(({article}) => !article.hidden);

// Shows the header of one of a run's experiments, and zooms to its period.
function showExperiment(run, index) {
  const headers = run.article.querySelectorAll('.experiment');
  if (!headers[index] || index === run.experiment) return;
  run.experiment = index;
  headers.forEach((header) => { header.hidden = header !== headers[index]; });
  const {from, to} = headers[index].dataset;
  rendered.get(run.article).zoom(ms(from) - 1000, ms(to));
}

// Shows the run, time, container log or request that the URL fragment selects.
async function show() {
  const {hash} = location;
  const params = new URLSearchParams(hash.slice(1));
  const run = overview ? runs.find(({article}) => params.has(article.id)) : runs[0];
  const page = run?.article ?? overview;
  for (const one of [overview, ...runs.map(({article}) => article)]) if (one) one.hidden = one !== page;
  const box = page.querySelector('.charts');
  if (box && !rendered.has(page)) rendered.set(page, new Charts(box, run ? [run] : runs));
  if (run) showExperiment(run, params.get('experiment') ?? run.experiment ?? '0');
  const at = parseFloat(params.get('t'));
  const time = Number.isFinite(at) ? 1000 * at : null;
  if (run) rendered.get(page).lookAt(time);
  if (run && (params.has('log') || params.has('request'))) {
    run.viewer = await (run.loading ??= Viewer.load(run));
    if (location.hash !== hash) return;
    if (params.has('log')) run.viewer.openLog(params.get('log'), time ?? run.first);
    else run.viewer.openRequest(params.get('request') ? Number(params.get('request')) : null);
  } else {
    dialog.close();
    if (time !== null) box.scrollIntoView();
  }
}

const browseRequests = (run) => goTo(run, {request: ''});
const browseLogs = (run) => goTo(run, {t: seconds(rendered.get(run.article).moment ?? run.first), log: ''});

for (const run of runs) {
  const {ok, failed, noun} = run.data;
  run.article.querySelector('.charts').before(make('nav', {class: 'browse'},
    ok.length + failed.length ? button(`Search ${noun}s ( / )`, () => browseRequests(run), {'aria-keyshortcuts': '/'}) : null,
    button('Search logs ( l )', () => browseLogs(run), {'aria-keyshortcuts': 'l'})));
}
addEventListener('keydown', (event) => {
  const run = visibleRun();
  if (!run || event.ctrlKey || event.metaKey || event.altKey || event.target.matches('input, select')) return;
  const action = dialog.open ? run.viewer.shortcut(event.key) : {'/': browseRequests, 'l': browseLogs}[event.key];
  if (!action) return;
  event.preventDefault();
  action(run);
});
document.querySelectorAll('.command').forEach(addCopy);
dialog.addEventListener('click', (event) => { if (event.target === dialog) dialog.close(); });
// Closing the dialog preserves the scroll position and the selected time.
dialog.addEventListener('close', () => {
  if (dialog.open) return;
  const left = location.hash.slice(1).split('&').filter((part) => !/^(log|request)=/.test(part)).join('&');
  history.replaceState(null, '', `#${left}`);
});
addEventListener('hashchange', show);
show();

const redraw = () => rendered.forEach((charts) => { if (charts.box.clientWidth) charts.draw(); });
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', redraw);
// Switch to print colours and width in advance: the print layout is applied too late to render the
// charts for it.
const print = (is) => () => {
  root.classList.toggle('printing', is);
  document.querySelectorAll('.checks details').forEach((details) => { details.open = is; });
  redraw();
};
addEventListener('beforeprint', print(true));
addEventListener('afterprint', print(false));
