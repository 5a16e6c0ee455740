// Polls the server, and holds the token and what the viewer has selected.
import { drawChart } from './charts.js';
import { drawDiagram } from './diagram.js';
import { byId, html, render } from './dom.js';
import { clock, count, duration } from './format.js';
import {
  backupTable, consumerTable, eventList, groupTable, linkTable, pageSize, sourceTable, standbyTable, summary,
  unprotectedTable, verdict,
} from './panels.js';
import { clusterModel, gatewayModel } from './topology.js';
import { backlogTable, indexTable, jobTable } from './work.js';

const interval = 1000, timeout = 8000;
const tokenKey = `replication-token:${location.pathname}`;
const main = document.querySelector('main');
const tables = ['groups', 'backlogs', 'consumers', 'jobs', 'indexes', 'links', 'sources', 'unprotected'];
const limits = Object.fromEntries(tables.map(id => [id, pageSize]));
const pointers = {};
let token = stored(storage => storage.getItem(tokenKey));
let state = null, failure = null, selected = null, timer = 0, polls = 0;

async function poll() {
  clearTimeout(timer);
  const number = ++polls;
  const { status, body } = await request();
  if (number !== polls) return;

  const isDenied = status === 401 || status === 403;
  byId('sign-in').hidden = !isDenied;
  failure = status === 200 || isDenied ? null : { status, reason: body.error };
  if (isDenied) {
    byId('sign-in-error').textContent = token || status === 403 ? body.error : '';
    byId('token').focus();
    setToken(null);
  } else {
    timer = setTimeout(() => document.hidden || poll(), interval);
    state = status === 200 ? body : state;
  }
  draw();
}

async function request() {
  try {
    const response = await fetch('dashboard/state', {
      headers: token ? { Authorization: `Bearer ${token}` } : {},
      signal: AbortSignal.timeout(timeout),
    });
    const body = await response.json().catch(() => null);
    return body && (response.ok || body.error) ? { status: response.status, body }
      : { status: response.ok ? 0 : response.status, body: { error: `Unexpected response (HTTP ${response.status}).` } };
  } catch {
    return { status: 0, body: { error: 'It does not respond.' } };
  }
}

// The state belongs to the token, and goes with it.
function setToken(value) {
  [token, state, selected] = [value, null, null];
  stored(storage => value ? storage.setItem(tokenKey, value) : storage.removeItem(tokenKey));
  ['summary', 'focus', 'diagram', 'throughput', 'latency', 'backup', 'events', 'standby', ...tables]
    .forEach(id => render(byId(id)));
}

// A browser that blocks storage throws. The token then lasts until the page is reloaded.
function stored(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

function draw() {
  const result = state && verdict(state);
  const status = failure ? 'Disconnected' : result?.status;
  const cluster = state?.clusterName ?? (state?.clusterId && `…${state.clusterId.slice(-8)}`);
  document.title = [status, state?.clusterName, 'Replication'].filter(Boolean).join(' · ');
  main.hidden = !state;
  main.classList.toggle('stale', failure != null);
  byId('sign-out').hidden = !token;
  byId('connection').className = failure ? 'critical' : state ? 'ok' : '';
  render(byId('connection'), failure ? 'Disconnected' : state && 'Live');
  render(byId('identity'), state &&
    [state.server, cluster && `cluster ${cluster}`, state.standby?.role, state.viewer].filter(Boolean).join(' · '));
  render(byId('banner'), failure ? lostBanner() : result?.problems.length > 0 &&
    html('p', { class: `banner ${result.health}` },
      html('b', {}, result.problems[0]), ' ', result.problems.slice(1).join(' ')));
  if (state) {
    render(byId('summary'), summary(state, result));
    drawTopology();
    drawCharts();
    drawTables();
  }
}

function lostBanner() {
  const name = state?.isGateway ? 'the gateway' : state?.server.toLowerCase();
  return html('p', { class: 'banner critical' },
    html('b', {}, state ? `Lost contact with ${name}.` : 'Not available.'),
    ` ${failure.reason} `,
    state && `This page shows the state at ${clock(state.time)}. `,
    state?.nodes.length > 1 && 'The other nodes may still be running: open one of their dashboards. ',
    'Retrying.');
}

function drawTopology() {
  const groups = state.groups.filter(each => each.name === selected || each.store === selected);
  const model = state.isGateway ? gatewayModel(state) : clusterModel(state, groups.length ? groups : state.groups);
  byId('topology').hidden = model.regions.length === 0;
  render(byId('focus'), groups.length
    ? [html('bdi', {}, selected), html('button', { type: 'button', 'data-group': selected }, 'Show all')]
    : state.groups.length > 1 && 'All groups. Select one below to see it alone.');
  if (model.regions.length > 0) drawDiagram(byId('diagram'), model);
}

function drawCharts() {
  const served = lines => lines.filter(line => !state.isGateway || !line.style.startsWith('writes'));
  drawChart(byId('throughput'), state.samples, served([
    { key: 'writes', label: 'Writes', style: 'writes', filled: true },
    { key: 'reads', label: 'Reads', style: 'reads', filled: true },
    { key: 'failures', label: 'Failed', style: 'failed', sparse: true },
  ]), count, pointers.throughput);
  drawChart(byId('latency'), state.samples, served([
    { key: 'writeP99', label: 'Write p99', style: 'writes' },
    { key: 'writeP50', label: 'Write p50', style: 'writes median' },
    { key: 'readP99', label: 'Read p99', style: 'reads' },
    { key: 'readP50', label: 'Read p50', style: 'reads median' },
  ]), duration, pointers.latency);
}

function drawTables() {
  const filter = byId('filter').value.toLowerCase();
  const matches = name => name.toLowerCase().includes(filter);
  byId('groups-card').hidden = state.isGateway;
  byId('consumers-card').hidden = state.consumers.length === 0;
  byId('backlogs-card').hidden = state.isGateway || state.standby?.role === 'standby';
  byId('jobs-card').hidden = state.work.jobs.length === 0;
  byId('indexes-card').hidden = state.work.indexes.length === 0;
  byId('links-card').hidden = state.links.length === 0;
  byId('standby-card').hidden = !state.standby;
  byId('backup-card').hidden = !state.backup;
  byId('sources-card').hidden = !state.isGateway && state.sources.length === 0;
  render(byId('groups'), groupTable(state.groups.filter(group => matches(group.name)), selected, limits.groups));
  render(byId('consumers'), consumerTable(state.consumers.filter(each => matches(each.group)), limits.consumers));
  render(byId('backlogs'), backlogTable(state.work, matches, limits.backlogs));
  render(byId('jobs'), jobTable(state.work.jobs.filter(job => matches(job.group)), state.work.time, limits.jobs));
  render(byId('indexes'), indexTable(state.work.indexes.filter(index => matches(index.group)), limits.indexes));
  render(byId('links'), linkTable(state.links.filter(link => matches(link.group)), limits.links));
  render(byId('standby'), state.standby ? standbyTable(state.standby) : []);
  render(byId('unprotected'), state.standby ? unprotectedTable(state.standby, matches, limits.unprotected) : []);
  render(byId('backup'), state.backup ? backupTable(state.backup) : []);
  render(byId('sources'), state.isGateway && state.sources.length === 0
    ? html('p', { class: 'empty' }, 'Source health needs the admin right on this store.')
    : sourceTable(state.sources, limits.sources));
  render(byId('events'), eventList(state.events));
}

byId('sign-in').addEventListener('submit', event => {
  event.preventDefault();
  const value = byId('token').value.trim().replace(/^Bearer\s+/i, '');
  if (!/^[\w.~+/=-]{1,16000}$/.test(value)) {
    byId('sign-in-error').textContent = 'This is not a token. Paste a JWT: three parts separated by dots.';
    return;
  }
  byId('token').value = '';
  setToken(value);
  poll();
});

byId('sign-out').addEventListener('click', () => {
  setToken(null);
  draw();
  poll();
});

main.addEventListener('click', event => {
  const { group, more } = event.target.closest('button')?.dataset ?? {};
  if (group != null) {
    selected = group === selected ? null : group;
    draw();
    byId('topology').scrollIntoView({ block: 'nearest' });
  } else if (more) {
    limits[more] += 50;
    draw();
  }
});

for (const id of ['throughput', 'latency']) {
  for (const type of ['pointermove', 'pointerleave']) {
    byId(id).addEventListener(type, event => {
      pointers[id] = type === 'pointermove' ? event.clientX - byId(id).getBoundingClientRect().left : null;
      if (state) drawCharts();
    });
  }
}

byId('filter').addEventListener('input', draw);
addEventListener('resize', draw);
document.addEventListener('visibilitychange', () => !document.hidden && byId('sign-in').hidden && poll());
poll();
