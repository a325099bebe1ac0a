// Browser tests of the HTML report, in Chromium. See run.sh.
// Arguments: a screenshot directory, then the pages of a passed run, a failed run, a run with many
// requests, a comparison, a sweep, a run with properties and operations, a run with markup in
// its headers, bodies and logs, and a run with lost writes.
'use strict';

const assert = require('node:assert/strict');
const {pathToFileURL} = require('node:url');
const {chromium} = require('playwright-core');

const [pictures, passed, failed, many, compared, swept, workload, hostile, lost, experiments] = process.argv.slice(2);
const DESK = {width: 1280, height: 900};
const PHONE = {width: 360, height: 740};

// Returns a point's position in the window. `rendered` and `runs` are globals of the page.
const whereIs = (page, kind, at) => page.evaluate(([kind, at]) => {
  const [{chart, box: charts}] = rendered.values();
  const series = chart.getOption().series.findIndex((one) => one.type === 'scatter' && one.name === kind);
  const [x, y] = chart.convertToPixel({seriesIndex: series}, chart.getOption().series[series].data[at]);
  const box = charts.getBoundingClientRect();
  return {x, y, left: box.left, top: box.top};
}, [kind, at]);

async function clickPoint(page, kind, at) {
  await page.locator('.latency').scrollIntoViewIfNeeded();
  const {x, y, left, top} = await whereIs(page, kind, at);
  await page.mouse.click(left + x, top + y);
}

// Counts the opaque canvas pixels around a position.
const inkAt = (page, {x, y}) => page.evaluate(([x, y]) => {
  // ECharts renders large series on a separate canvas.
  return [...document.querySelectorAll('.charts canvas')].reduce((ink, canvas) => {
    const scale = canvas.width / canvas.clientWidth;
    const pixels = canvas.getContext('2d').getImageData((x - 2) * scale, (y - 2) * scale, 4 * scale, 4 * scale).data;
    return ink + pixels.filter((value, at) => at % 4 === 3 && value > 120).length;
  }, 0);
}, [x, y]);

const sideways = (page) => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

// Waits for the viewer, which opens asynchronously, and returns its text.
async function viewerText(page) {
  await page.locator('dialog[open]').waitFor();
  return page.locator('dialog').innerText();
}

const texts = (page, selector) => page.locator(selector).allInnerTexts();
const expandAll = (page) => page.evaluate(() => document.querySelectorAll('details.group').forEach((it) => { it.open = true; }));
const heading = (page, name) => page.getByRole('heading', {name, exact: true}).waitFor();

// Returns true if the first marker is within the visible part of the log.
const isMarkerVisible = (page) => page.locator('.marker').first().evaluate((marker) => {
  const [{top}, log] = [marker, marker.parentElement].map((element) => element.getBoundingClientRect());
  return top > log.top && top < log.bottom;
});

const tests = {
  async 'clicking a point opens its request'(page) {
    for (const at of [0, 500, 2000]) assert.ok(await inkAt(page, await whereIs(page, 'ok', at)) > 0, `point ${at}`);
    // The slowest point does not overlap any other.
    const slowest = await page.evaluate(() => runs[0].data.ok.reduce((slow, point) => point[2] > slow[2] ? point : slow)[0]);
    const place = await whereIs(page, 'ok', slowest);
    await page.mouse.move(place.left + place.x, place.top + place.y);
    assert.match(await page.locator('.tip').innerText(), /^30\d\.\d ms · 200\s+backend/);
    await clickPoint(page, 'ok', slowest);
    const dialog = page.locator('dialog');
    const text = await viewerText(page);
    assert.match(text, new RegExp(`^Request ${slowest}\\s[^]*outcome\\s+200\\s+latency\\s+30\\d`));
    assert.match(text, /squall why .* --trace-request/);
    await page.screenshot({path: `${pictures}/request.png`});
    await page.keyboard.press('Escape');
    assert.equal(await dialog.isVisible(), false);
  },

  async 'a request without a trace shows the why command'(page) {
    await page.evaluate(() => { location.hash = 'request=700'; });
    const text = await viewerText(page);
    assert.ok(text.includes('squall why scenarios/postgres-compose/kill-follower.yaml --seed 1 --trace-request 700'), text);
  },

  async 'a request shows its headers and response next to the log lines of that moment'(page) {
    await page.evaluate(() => { location.hash = 'request=700'; });
    await heading(page, 'Request 700');
    assert.match(await page.locator('.exchange').innerText(),
      /GET http:\/\/localhost:8080\/data\n[^]*user-agent: squall[^]*Response\s+200\n[^]*content-type: application\/json[^]*"backend_id": "backend/);
    const [sent, ended] = (await texts(page, '.marker')).map(parseFloat);
    const during = await texts(page, '.during');
    assert.ok(during.length && during.every((line) => parseFloat(line) >= sent && parseFloat(line) <= ended), during.join('\n'));
    assert.ok(during.some((line) => line.includes('GET /data')), during.join('\n'));
    assert.ok(await isMarkerVisible(page));
    await page.screenshot({path: `${pictures}/exchange.png`});
  },

  async 'requests are searched and selected with the keyboard'(page) {
    await page.keyboard.press('/');
    await heading(page, 'Request 0');
    const count = async () => parseInt(await page.locator('.requests .count').innerText());
    const all = await count();
    await page.keyboard.type('Backend2');
    assert.equal(await count(), all / 2);
    await heading(page, 'Request 1');
    assert.ok((await texts(page, '.exchange mark')).includes('backend2'));
    await page.keyboard.press('ArrowDown');
    await page.waitForURL((url) => url.hash === '#request=3');
    await page.keyboard.type(' -"user-agent: squall"');
    assert.equal(await count(), 0);
    await page.getByLabel('Search requests').fill('');
    await page.getByRole('listbox').focus();
    for (const [key, index] of [['j', 4], ['k', 3], ['End', all - 1], ['ArrowUp', all - 2], ['Home', 0]]) {
      await page.keyboard.press(key);
      await heading(page, `Request ${index}`);
      assert.equal(await page.locator('[aria-selected=true]').getAttribute('id'), `request-${index}`);
    }
    await page.keyboard.press('l');
    await page.keyboard.type('slave1');
    const lines = await texts(page, '.line');
    assert.ok(lines.length && lines.every((line) => line.includes('slave1')));
  },

  async 'requests are filtered by client, status and container'(page) {
    const count = async () => parseInt(await page.locator('.requests .count').innerText());
    await page.getByRole('button', {name: 'Search requests'}).click();
    await page.getByLabel('Served by').selectOption('backend2');
    assert.equal(await count(), await page.evaluate(() => runs[0].data.ok.filter((it) => request(runs[0], it).backend === 'backend2').length));
    await page.locator('#request-5').click();
    await heading(page, 'Request 5');
    assert.match(await page.locator('.detail dl').innerText(), /backend\s+backend2/);
    await page.goto(`${pathToFileURL(failed).href}#request=`);
    const all = await count();
    await page.getByLabel('Status').selectOption('any failure');
    assert.equal(await count(), await page.evaluate(() => runs[0].data.failed.length));
    assert.equal(await page.locator('[role=option] .good').count(), 0);
    await page.screenshot({path: `${pictures}/filtered.png`});
    await page.getByLabel('Status').selectOption('200');
    assert.equal(await count(), await page.evaluate(() => runs[0].data.ok.length));
    // A link to an excluded request resets the filters.
    await page.evaluate(() => { location.hash = `request=${runs[0].data.failed[0][0]}`; });
    await page.locator('[aria-selected=true] .bad').waitFor();
    assert.equal(await count(), all);
    await page.goto(`${pathToFileURL(workload).href}#request=`);
    await page.getByLabel('Client').selectOption({index: 1});
    const [, matching, total] = (await page.locator('.requests .count').innerText()).match(/(\d+) of (\d+)/).map(Number);
    assert.ok(matching > 0 && matching < total);
  },

  async 'logs are searched, filtered by container and extended'(page) {
    await page.keyboard.press('l');
    await heading(page, 'Logs');
    const before = await page.locator('.line').count();
    await page.getByRole('button', {name: 'Show later lines'}).click();
    assert.equal(await page.locator('.line').count(), before + 300);
    await page.getByLabel('Container', {exact: true}).selectOption('haproxy');
    await heading(page, 'Log of haproxy');
    await page.getByLabel('Search logs').fill('slave2 -postgres_front');
    const lines = await texts(page, '.line');
    assert.ok(lines.length && lines.every((line) => / haproxy .*slave2/.test(line) && !line.includes('postgres_front')), lines.join('\n'));
    await page.emulateMedia({colorScheme: 'dark'});
    await page.screenshot({path: `${pictures}/log-search.png`});
  },

  async 'markup in headers, bodies and logs is shown as text'(page) {
    await page.goto(`${pathToFileURL(hostile).href}#request=0`);
    await page.getByLabel('Search requests').fill('<img (1)');
    await page.getByLabel('Search logs').fill('<img');
    const text = await page.locator('.exchange').innerText();
    assert.equal(text.split('</script><img src=x onerror=alert(1)>').length - 1, 6, text);
    assert.match(text, /"id": 12345678901234567890,[^]*truncated. It has 9000 bytes[^]*binary body of 77 bytes/);
    assert.equal(await page.locator('.line').count(), 1);
    assert.equal(await page.locator('img').count(), 0);
    await page.evaluate(() => { location.hash = 'request=1'; });
    await page.getByText('were not recorded').waitFor();
  },

  async 'the labels of request traces do not overlap'(page) {
    for (const file of [lost, failed]) {
      await page.goto(pathToFileURL(file).href);
      const traces = await page.evaluate(() => [...document.querySelectorAll('template')].map((template) => {
        const svg = document.body.appendChild(template.content.querySelector('svg').cloneNode(true));
        const labels = [...svg.querySelectorAll('text')].map((text) => [text.textContent, text.getBBox()]);
        const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
        return labels.flatMap(([text, a], index) => labels.slice(0, index).filter(([, b]) => overlap(a, b)).map(([other]) => [text, other]));
      }));
      assert.ok(traces.length > 0);
      assert.deepEqual(traces.flat(), []);
    }
    await page.locator('body > svg').last().screenshot({path: `${pictures}/trace.png`});
  },

  async 'the page has all sections'(page) {
    const text = await page.locator('body').innerText();
    for (const part of ['kill-follower', '✓ passed', 'Checks', 'every-request-answered', 'postgres-slave2',
      'killed', 'Ignored settings', 'worker_processes', 'squall run']) {
      assert.ok(text.includes(part), part);
    }
    await page.screenshot({path: `${pictures}/light.png`, fullPage: true});
    await page.emulateMedia({colorScheme: 'dark'});
    await page.screenshot({path: `${pictures}/dark.png`, fullPage: true});
  },

  async 'the first screen shows the finding, the fault and the lost writes'(page) {
    await page.goto(pathToFileURL(lost).href);
    assert.match(await page.locator('.finding').innerText(), /^redis stopped before a write appeared in any of its files[^]*redis killed/);
    const point = await whereIs(page, await page.evaluate(() => runs[0].data.anomaly), 0);
    assert.ok(await inkAt(page, point) > 0 && point.top + point.y < DESK.height, JSON.stringify(point));
    // The README's screenshot, cropped below the charts.
    const {y, height} = await page.locator('.charts').boundingBox();
    await page.screenshot({path: `${pictures}/picture.png`, fullPage: true, clip: {x: 0, y: 0, width: DESK.width, height: y + height + 16}});
  },

  async 'a default run begins with its experiments, and each links to its charts'(page) {
    await page.goto(pathToFileURL(experiments).href);
    const links = page.locator('#overview tbody a');
    assert.ok((await links.first().boundingBox()).y < 300);
    await page.screenshot({path: `${pictures}/experiments.png`, fullPage: true});

    for (const [link, findings] of [[links.first(), 0], [links.last(), 1]]) {
      const name = await link.innerText();
      await link.click();
      const header = page.locator('.experiment:visible');
      assert.equal(await header.locator('h1').innerText(), name);
      assert.equal(await page.locator('.finding:visible').count(), findings);

      const [, to] = await page.evaluate(() => rendered.get(visibleRun().article).shown);
      assert.ok(Math.abs(to - await header.getAttribute('data-to') / 1000) < 2, `${name}: ${to}`);
      await page.screenshot({path: `${pictures}/experiment-${findings}.png`});
      await header.getByText('All experiments').click();
    }
  },

  async 'a notable request of a failed run has its trace'(page) {
    await page.goto(pathToFileURL(failed).href);
    const index = await page.locator('template[data-request]').last().getAttribute('data-request');
    await page.goto(`${pathToFileURL(failed).href}#request=${index}`);
    assert.match(await viewerText(page), /Trace[^]*nginx called/);
    assert.ok(await page.locator('dialog').locator('svg path, svg line').count() > 5, 'the trace is rendered');
  },

  async 'the request rate chart has a tooltip'(page) {
    await page.locator('.served').first().scrollIntoViewIfNeeded();
    const plot = await page.locator('.served .plot').first().boundingBox();
    await page.mouse.move(plot.x + plot.width / 2, plot.y + plot.height / 2);
    assert.match(await page.locator('.tip').innerText(), /^\d+\.\d s to \d+\.\d s\s+backend1: 25\/s\s+backend2: 25\/s/);
  },

  async 'a click on a fault zooms, and a button shows the whole run again'(page) {
    const wide = () => page.evaluate(() => {
      const [{shown}] = rendered.values();
      return Math.round(shown[1] - shown[0]);
    });
    const whole = await wide();
    await page.locator('.timeline').scrollIntoViewIfNeeded();
    const plot = await page.locator('.timeline .plot').boundingBox();
    await page.mouse.click(plot.x + plot.width / 2, plot.y + 36);
    assert.ok(await wide() < whole / 2);
    await page.screenshot({path: `${pictures}/zoomed.png`});
    await page.getByText('Show the whole run').click();
    assert.equal(await wide(), whole);
  },

  async 'clicking a lane opens the log at that time and updates the URL'(page) {
    await page.locator('.lanes').scrollIntoViewIfNeeded();
    const plot = await page.locator('.lanes .plot').boundingBox();
    await page.mouse.click(plot.x + plot.width / 2, plot.y + 2.5 * 24);
    const here = page.locator('dialog .marker');
    await here.waitFor();
    assert.match(await page.locator('dialog').innerText(), /^Log of haproxy\s[^]*postgres_front postgres_back/);
    const [, time] = page.url().match(/#t=(3\d\.\d{3})&log=haproxy$/);
    assert.ok((await here.innerText()).startsWith(time));
    const before = await here.evaluate((mark) => mark.previousSibling.textContent);
    assert.ok(parseFloat(before) <= Number(time) && parseFloat(before) > Number(time) - 1, before);
    assert.ok(await isMarkerVisible(page));
    await page.screenshot({path: `${pictures}/log.png`});
    await page.keyboard.press('Escape');
    await page.waitForURL((url) => url.hash === `#t=${time}`);
    await page.locator('.lanes').getByRole('button', {name: 'nginx'}).press('Enter');
    await page.getByRole('heading', {name: 'Log of nginx'}).waitFor();
    assert.match(await page.locator('dialog .marker').innerText(), new RegExp(`^${time}`));
  },

  async 'a link with a time zooms to it'(page) {
    await page.goto('about:blank');
    await page.goto(`${pathToFileURL(passed).href}#t=27`);
    const [from, to] = await page.evaluate(() => [...rendered.values()][0].shown);
    assert.ok(from > 15000 && from < 27000 && to > 27000 && to < 40000, `${from} to ${to}`);
    const {y} = await page.locator('.charts').boundingBox();
    assert.ok(Math.abs(y) < 2, 'the charts are at the top');
  },

  async 'a comparison stacks both runs and links to each'(page) {
    await page.goto(pathToFileURL(compared).href);
    assert.match(await page.locator('#overview').innerText(), /Differences[^]*run: Latency[^]*other: Latency/);
    assert.equal(await page.locator('article:visible').count(), 0);
    await page.screenshot({path: `${pictures}/compared.png`, fullPage: true});
    await page.getByRole('link', {name: 'other'}).click();
    assert.match(await page.locator('article:visible h1').innerText(), /: other$/);
    await page.goBack();
    assert.equal(await page.locator('#overview').isVisible(), true);
  },

  async 'a sweep links to each failed run'(page) {
    await page.goto(pathToFileURL(swept).href);
    await page.screenshot({path: `${pictures}/swept.png`, fullPage: true});
    const link = page.locator('.seeds a').first();
    const seed = await link.innerText();
    await link.click();
    assert.match(await page.locator('article:visible').innerText(), new RegExp(`: ${seed}\\s+✗ failed`));
    await expandAll(page);
    await page.locator('article:visible a[href*="&t="]').first().click();
    assert.match(page.url(), /#run-1&t=[\d.]+$/);
    assert.equal(await page.locator('article:visible').count(), 1);
  },

  async 'the phone layout fits the width and shows checks first'(page) {
    await page.setViewportSize(PHONE);
    assert.equal(await sideways(page), 0);
    const top = async (part) => (await page.locator(part).boundingBox()).y;
    assert.ok(await top('.checks') < await top('.charts'));
    assert.ok(await top('.checks') < PHONE.height, 'in the first window');
    assert.ok(await inkAt(page, await whereIs(page, 'ok', 500)) > 0, 'the charts follow');
    await page.screenshot({path: `${pictures}/phone.png`, fullPage: true});
    await expandAll(page);
    await page.locator('a[href^="#request"]').first().click();
    await viewerText(page);
    assert.equal(await sideways(page), 0);
    await page.screenshot({path: `${pictures}/phone-request.png`});
  },

  async 'printing restores the screen layout afterwards'(page) {
    await page.emulateMedia({colorScheme: 'dark'});
    await page.pdf({path: `${pictures}/print.pdf`, format: 'A4', preferCSSPageSize: true});
    assert.equal(await page.evaluate(() => document.documentElement.className), '', 'the screen is as before');
  },

  async 'a failed request has its own shape and colour'(page) {
    await page.goto(pathToFileURL(failed).href);
    assert.match(await page.locator('.headline').innerText(), /✗ failed\s+\(.* were emulated\)\s+success in "one at a time" was [\d.]+%/);
    assert.match(await page.locator('.latency .key').innerText(), /✕\s*failed/);
    const colours = await page.evaluate(({x, y}) => {
      const canvas = document.querySelector('.charts canvas');
      const scale = canvas.width / canvas.clientWidth;
      return [...canvas.getContext('2d').getImageData(x * scale, y * scale, 1, 1).data];
    }, await whereIs(page, 'failed', 0));
    assert.ok(colours[0] > 150 && colours[1] < 100, `red, and not hidden: ${colours}`);
    await clickPoint(page, 'failed', 0);
    assert.match(await viewerText(page), /^Request \d+/);
    await page.keyboard.press('Escape');
    await page.screenshot({path: `${pictures}/failed.png`, fullPage: true});
  },

  async 'a violation links to the log, and an operation has no trace'(page) {
    await page.goto(pathToFileURL(workload).href);
    await page.screenshot({path: `${pictures}/workload.png`, fullPage: true});
    await expandAll(page);
    await page.locator('.violation', {hasText: 'every order is paid'}).getByText('open the log').click();
    await page.getByText('charging order 17').waitFor();
    await page.keyboard.press('Escape');
    await page.waitForURL((url) => !url.hash.includes('log='));
    await page.evaluate(() => { location.hash = 'request=2'; });
    await page.getByRole('heading', {name: 'Operation 2'}).waitFor();
    const text = await page.locator('dialog').innerText();
    assert.ok(text.includes('read → 3') && !text.includes('squall why'), text);
    await page.keyboard.press('Escape');
    await page.setViewportSize(PHONE);
    await page.waitForFunction(() => document.documentElement.scrollWidth === innerWidth);
  },

  async 'a large run loads and notes the downsampling'(page) {
    await page.goto(pathToFileURL(many).href);
    assert.ok(await inkAt(page, await whereIs(page, 'ok', 500)) > 0);
    assert.match(await page.locator('.content').innerText(), /The chart plots \d+ of \d+ requests/);
    await page.screenshot({path: `${pictures}/many.png`});
    await page.keyboard.press('/');
    await heading(page, 'Request 0');
    assert.ok(await page.locator('[role=option][id]').count() < 50, 'only the visible rows are rendered');
  },
};

async function main() {
  const args = ['--disable-gpu', '--no-first-run', '--disable-background-networking', '--disable-component-update',
    '--disable-sync'];
  // Chromium's sandbox does not work as root.
  if (process.getuid() === 0) args.push('--no-sandbox');
  const executablePath = process.env.CHROMIUM ?? '/usr/bin/chromium';
  const browser = await chromium.launch({executablePath, headless: true, args});
  let failures = 0;
  for (const [name, test] of Object.entries(tests)) {
    const context = await browser.newContext({viewport: DESK});
    const page = await context.newPage();
    page.setDefaultTimeout(20000);
    const broken = [];
    page.on('pageerror', (error) => broken.push(error.message));
    page.on('console', (message) => { if (message.type() === 'error') broken.push(message.text()); });
    page.on('request', (request) => { if (!request.url().startsWith('file:')) broken.push(request.url()); });
    try {
      await page.goto(pathToFileURL(passed).href);
      await test(page);
      assert.deepEqual(broken, []);
      console.log(`ok      ${name}`);
    } catch (error) {
      failures += 1;
      console.log(`FAILED  ${name}\n${error.stack}\n${broken.join('\n')}`);
      await page.screenshot({path: `${pictures}/broken.png`});
    }
    await context.close();
  }
  await browser.close();
  console.log(failures === 0 ? 'PASS' : `${failures} failed`);
  return failures === 0 ? 0 : 1;
}

main().then((code) => process.exit(code), (error) => {
  console.error(error);
  process.exit(2);
});
