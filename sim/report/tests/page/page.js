// Browser tests of the HTML report, in Chromium. See run.sh.
// Arguments: a screenshot directory, then the pages of a passed run, a failed run, a run with many
// requests, a comparison, a sweep and a run with properties and operations.
'use strict';

const assert = require('node:assert/strict');
const {pathToFileURL} = require('node:url');
const {chromium} = require('playwright-core');

const [pictures, passed, failed, many, compared, swept, workload] = process.argv.slice(2);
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
    const text = await dialog.innerText();
    assert.match(text, new RegExp(`^Request ${slowest}\\s[^]*outcome\\s+200\\s+latency\\s+30\\d`));
    assert.match(text, /Trace[^]*postgres-slave2/);
    assert.ok(await dialog.locator('svg path, svg line').count() > 5, 'the trace is rendered');
    await page.screenshot({path: `${pictures}/request.png`});
    await page.keyboard.press('Escape');
    assert.equal(await dialog.isVisible(), false);
  },

  async 'a request without a trace shows the why command'(page) {
    await page.evaluate(() => { location.hash = 'request=700'; });
    const text = await page.locator('dialog').innerText();
    assert.ok(text.includes('squall why scenarios/postgres-compose/kill-follower.yaml --seed 1 --request 700'), text);
  },

  async 'the page has all sections'(page) {
    const text = await page.locator('body').innerText();
    for (const part of ['kill-follower', '✓ passed', 'Checks', 'every-request-answered', 'postgres-slave2',
      'killed', 'Ignored settings', 'worker_processes', 'squall run']) {
      assert.ok(text.includes(part), part);
    }
    await page.screenshot({path: `${pictures}/light.png`, fullPage: true});
    // The README's screenshot, cropped below the charts.
    const {y, height} = await page.locator('.charts').boundingBox();
    await page.screenshot({path: `${pictures}/picture.png`, fullPage: true, clip: {x: 0, y: 0, width: DESK.width, height: y + height + 16}});
    await page.emulateMedia({colorScheme: 'dark'});
    await page.screenshot({path: `${pictures}/dark.png`, fullPage: true});
  },

  async 'the request rate chart has a tooltip'(page) {
    await page.locator('.served').first().scrollIntoViewIfNeeded();
    const plot = await page.locator('.served .plot').first().boundingBox();
    await page.mouse.move(plot.x + plot.width / 2, plot.y + plot.height / 2);
    assert.match(await page.locator('.tip').innerText(), /^00:\d\d\.\d to 00:\d\d\.\d\s+backend1: 25\/s\s+backend2: 25\/s/);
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
    const here = page.locator('dialog mark');
    await here.waitFor();
    assert.match(await page.locator('dialog').innerText(), /^Log of haproxy\s[^]*postgres_front postgres_back/);
    const [, time] = page.url().match(/#t=(00:3\d\.\d{3})&log=haproxy$/);
    assert.ok((await here.innerText()).startsWith(time));
    const before = await here.evaluate((mark) => mark.previousSibling.data.trimEnd().split('\n').pop());
    assert.ok(before.slice(0, 9) <= time && before.slice(0, 5) === time.slice(0, 5), before);
    assert.ok(await here.evaluate((mark) => {
      const [{top}, window] = [mark, mark.parentElement].map((one) => one.getBoundingClientRect());
      return top > window.top && top < window.bottom;
    }), 'in sight');
    await page.screenshot({path: `${pictures}/log.png`});
    await page.keyboard.press('Escape');
    await page.waitForURL((url) => url.hash === `#t=${time}`);
    await page.locator('.lanes').getByRole('button', {name: 'nginx'}).press('Enter');
    await page.getByRole('heading', {name: 'Log of nginx'}).waitFor();
    assert.match(await page.locator('dialog mark').innerText(), new RegExp(`^${time}`));
  },

  async 'a link with a time zooms to it'(page) {
    await page.goto('about:blank');
    await page.goto(`${pathToFileURL(passed).href}#t=00:27`);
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
    await page.locator('article:visible a[href*="&t="]').first().click();
    assert.match(page.url(), /#run-1&t=00:\d\d\.\d{3}$/);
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
    await page.locator('a[href^="#request"]').first().click();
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
    assert.match(await page.locator('.headline').innerText(), /✗ failed\s+success in "one at a time" was 85.7%/);
    assert.match(await page.locator('.latency .key').innerText(), /✕\s*failed/);
    const colours = await page.evaluate(({x, y}) => {
      const canvas = document.querySelector('.charts canvas');
      const scale = canvas.width / canvas.clientWidth;
      return [...canvas.getContext('2d').getImageData(x * scale, y * scale, 1, 1).data];
    }, await whereIs(page, 'failed', 0));
    assert.ok(colours[0] > 150 && colours[1] < 100, `red, and not hidden: ${colours}`);
    await clickPoint(page, 'failed', 0);
    assert.equal(await page.locator('dialog').isVisible(), true);
    await page.keyboard.press('Escape');
    await page.screenshot({path: `${pictures}/failed.png`, fullPage: true});
  },

  async 'a violation links to the log, and an operation has no trace'(page) {
    await page.goto(pathToFileURL(workload).href);
    await page.screenshot({path: `${pictures}/workload.png`, fullPage: true});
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

  async 'a large run loads quickly and notes the downsampling'(page) {
    const began = Date.now();
    await page.goto(pathToFileURL(many).href);
    assert.ok(await inkAt(page, await whereIs(page, 'ok', 500)) > 0);
    assert.ok(Date.now() - began < 5000, `${Date.now() - began} ms`);
    assert.match(await page.locator('.content').innerText(), /The chart plots \d+ of \d+ requests/);
    await page.screenshot({path: `${pictures}/many.png`});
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
