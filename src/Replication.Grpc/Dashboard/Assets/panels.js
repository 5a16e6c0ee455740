// The summary, the tables and the events.
import { html } from './dom.js';
import { bytes, capitalize, clock, count, duration, exact, highest, host, plural, rank, worst } from './format.js';

export const pageSize = 12;

export const named = text => html('bdi', {}, text);
export const pill = item => html('span', { class: `pill ${item.health}` }, item.status);
const worstFirst = items => items.toSorted((a, b) => rank(b) - rank(a));
const isBad = item => item.health === 'warning' || item.health === 'critical';

/** Sums up the state in one word, with the reasons. */
export function verdict(state) {
  const lost = state.groups.filter(group => group.health === 'critical');
  const withStatus = status => state.groups.filter(group => group.status === status);
  const problems = [
    ...[...Map.groupBy(lost, group => group.status)].map(([status, groups]) =>
      `${status} in ${list([...new Set(groups.map(group => group.store ?? group.name))])}.`),
    ...state.nodes.filter(isBad)
      .map(node => `Node ${node.id} ${node.status === 'Failed' ? 'has failed' : 'is unreachable'}.`),
    !state.nodes.some(isBad) && sentence(withStatus('Degraded'), 'A replica does not respond to the leader of'),
    sentence(withStatus('Lagging'), 'A replica lags in'),
    sentence(withStatus('Joining'), 'This node waits to be added to'),
    sentence(withStatus('Under-replicated'), 'Replicas are missing in'),
    sentence(withStatus('Move stuck'), 'A replica cannot move in'),
    state.standby && isBad(state.standby) && `Standby cluster: ${state.standby.status.toLowerCase()}.`,
    state.standby && sentence(state.standby.unprotected.filter(copy => copy.status === 'Unprotected'), 'No copy of'),
    ...byStatus(state.links.filter(link => !link.isManaged || !state.standby || !isBad(state.standby)), 'Link'),
    ...byStatus(state.consumers, 'Consumer'),
    ...byStatus(state.work.outboxes, 'Outbox to'),
    ...byStatus(state.work.queues, 'Queue'),
    ...byStatus(state.work.jobs, 'Job'),
    ...byStatus(state.work.indexes, 'Index'),
    ...byStatus(state.sources, 'Source'),
    state.backup && isBad(state.backup) && `Backup schedule: ${state.backup.status.toLowerCase()}.`,
  ].filter(Boolean);
  return lost.length ? { health: 'critical', status: lost[0].status, problems }
    : problems.length ? { health: 'warning', status: 'Degraded', problems }
    : { health: 'ok', status: 'Healthy', problems };
}

export function summary(state, { health, status }) {
  const latest = state.samples.at(-1);
  const ratio = (items, test) => [exact(items.filter(test).length), html('small', {}, ` of ${exact(items.length)}`)];
  const rpo = state.links.some(link => link.rpo == null) ? 'Unknown' : duration(highest(state.links.map(l => l.rpo)));
  const tile = (label, value, style = '') =>
    html('div', { class: `card tile ${style}` }, html('span', {}, label), html('b', {}, value));
  return [
    tile('Status', status, `verdict ${health}`),
    state.isGateway ? tile('Sources up', ratio(state.sources, source => source.health !== 'critical')) : [
      tile('Nodes up', ratio(state.nodes, node => node.health === 'ok')),
      tile('Groups with a leader', ratio(state.groups, group => group.leader != null)),
    ],
    tile('Requests per second', count(latest && latest.reads + latest.writes)),
    state.isGateway ? tile('Read p99', duration(latest?.readP99)) : tile('Write p99', duration(latest?.writeP99)),
    state.isGateway ? null
      : state.standby ? tile(`${capitalize(state.standby.role)}: worst RPO`, rpoOf(state.standby))
      : state.links.length ? tile('Highest RPO', rpo) : tile('Highest lag', count(highest(state.groups.map(lagOf)))),
  ];
}

export function groupTable(groups, selected, limit) {
  const columns = ['Name', 'Status', '~Leader', 'Replicas', '#Lag', '#~Keys', '#~Size', '#~Term', '#~Commit index'];
  return table('groups', columns, storesOf(groups, selected), limit,
    group => [
      [
        html('button', { type: 'button', class: 'name', 'data-group': group.name,
          'aria-pressed': group.name === selected }, named(group.name)),
        html('small', {}, [group.kind, group.note, group.geoRole].filter(Boolean).join(' · ')),
      ],
      pill(group),
      group.leader == null ? '–' : `Node ${group.leader}`,
      group.replicas.map(replica => html('span', {
        class: `replica ${replica.health} ${replica.role}`,
        title: `Node ${replica.node}: ${replica.role}, lag ${exact(replica.lag)}`,
      }, replica.node)),
      count(lagOf(group)),
      count(group.keyCount),
      bytes(group.dataBytes),
      exact(group.term),
      exact(group.commitIndex),
    ]);
}

// The partitions of a store share one row. Selecting it adds a row for each.
function storesOf(groups, selected) {
  return [...Map.groupBy(groups, group => group.store ?? group.name)].map(([name, parts]) => {
    if (parts[0].store == null) return parts[0];
    const { health, status } = worst([...parts.filter(part => part.status === 'Moving'), ...parts]);
    const affected = parts.filter(part => part.status === status).length;
    const total = key => parts.some(part => part[key] == null) ? null : parts.reduce((sum, part) => sum + part[key], 0);
    const byNode = Map.groupBy(parts.flatMap(part => part.replicas), replica => replica.node);
    const isOpen = name === selected || parts.some(part => part.name === selected);
    return {
      name,
      health,
      status: affected < parts.length ? `${status}: ${affected} of ${parts.length}` : status,
      kind: parts.find(part => part.kind)?.kind,
      note: plural(parts.length, 'partition'),
      geoRole: [...new Set(parts.map(part => part.geoRole).filter(Boolean))].join(' and '),
      keyCount: total('keyCount'),
      dataBytes: total('dataBytes'),
      replicas: [...byNode].sort(([a], [b]) => a - b).map(([node, same]) => ({
        node,
        health: worst(same).health,
        role: same.some(replica => replica.role === 'leader') ? 'leader' : 'follower',
        lag: highest(same.map(replica => replica.lag)),
      })),
      details: isOpen ? parts.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })) : [],
    };
  });
}

export function linkTable(links, limit) {
  const directions = { out: 'to', in: 'from', both: 'with', none: 'with' };
  return table('links', ['Link', 'Status', '~Peer', '#Lag', '#RPO', '#~Last contact'], links, limit, link => [
    [html('b', {}, named(link.name)), html('small', {}, named(link.group))],
    [pill(link), link.error && html('small', { class: 'error' }, link.error)],
    `${directions[link.direction]} ${link.peerAddresses.map(host).join(', ')}`,
    count(link.lag),
    duration(link.rpo),
    link.sinceContact == null ? '–' : `${duration(link.sinceContact)} ago`,
  ]);
}

export function standbyTable(pair) {
  return table('standby', ['This cluster', 'Status', '~Peer', '#Worst RPO', '#~Last contact'], [pair], 1, standby => [
    [html('b', {}, capitalize(standby.role)), html('small', {},
      `epoch ${exact(standby.epoch)}${standby.failsOverAutomatically ? ' · automatic failover' : ''}`)],
    [pill(standby), standby.problems.map(problem => html('small', { class: 'error' }, problem))],
    standby.peerAddresses.map(host).join(', '),
    rpoOf(standby),
    standby.sinceContact == null ? '–' : `${duration(standby.sinceContact)} ago`,
  ]);
}

export function unprotectedTable(standby, matches, limit) {
  const outboxes = standby.outboxes.map(({ store, log }) => ({
    name: `${store}, ${log}`,
    health: 'warning',
    status: 'Unprotected outbox',
    error: 'A failover can separate its writes from their events.',
  }));
  const items = [...standby.unprotected, ...outboxes].filter(item => matches(item.name));
  return items.length > 0 && table('unprotected', ['Not protected', 'Status'], items, limit, item => [
    html('b', {}, named(item.name)),
    [pill(item), item.error && html('small', { class: 'error' }, item.error)],
  ]);
}

export function consumerTable(consumers, limit) {
  return table('consumers', ['Consumer', 'Status', '~Instance', '#~Position', '#Lag'], consumers, limit, consumer => [
    [html('b', {}, named(consumer.name)), html('small', {}, named(consumer.group))],
    pill(consumer),
    named(consumer.instance ?? '–'),
    exact(consumer.position),
    count(consumer.lag),
  ]);
}

export function backupTable(schedule) {
  return table('backup', ['Last good backup', 'Status', '#Age'], [schedule], 1, backup => [
    html('b', {}, backup.number == null ? 'None' : `Backup ${backup.number}`),
    [pill(backup), backup.error && html('small', { class: 'error' }, backup.error)],
    duration(backup.age),
  ]);
}

export function sourceTable(sources, limit) {
  return table('sources', ['Source', 'Status', '#Requests/s', '#~Failed/s', '#p99'], sources, limit, source => [
    html('b', {}, named(source.name)),
    pill(source),
    count(source.rate),
    count(source.failures),
    duration(source.p99),
  ]);
}

export function eventList(events) {
  return events.length === 0 ? html('li', { class: 'empty' }, 'Nothing has changed yet.') : events.map(event =>
    html('li', { class: event.health },
      html('span', {}, capitalize(event.text),
        event.groups.length > 0 && html('small', {}, named(list(event.groups, event.groupCount)))),
      html('time', { title: new Date(event.time).toString() }, clock(event.time))));
}

// In a heading, # aligns the column to the right and ~ hides it on a phone.
export function table(id, headings, items, limit, cells) {
  if (items.length === 0) return html('p', { class: 'empty' }, 'Nothing to show.');
  const styles = headings.map(text =>
    ({ class: `${text.includes('#') ? 'number' : ''} ${text.includes('~') ? 'optional' : ''}` }));
  return [
    html('table', {},
      html('thead', {}, html('tr', {}, headings.map((text, i) => html('th', styles[i], text.replace(/[#~]/g, ''))))),
      html('tbody', {}, worstFirst(items).slice(0, limit).flatMap(item => [item, ...item.details ?? []]).map(item =>
        html('tr', {}, cells(item).map((cell, i) => html('td', styles[i], cell)))))),
    items.length > limit &&
      html('button', { type: 'button', class: 'more', 'data-more': id }, `Show more (${exact(items.length - limit)})`),
  ];
}

function rpoOf(standby) {
  return standby.rpo == null ? 'Unknown' : duration(standby.rpo);
}

function lagOf(group) {
  return highest(group.replicas.map(replica => replica.lag));
}

function list(names, total = names.length) {
  const shown = names.slice(0, 3);
  return shown.join(', ') + (total > shown.length ? ` and ${plural(total - shown.length, 'other')}` : '');
}

function sentence(items, start, end = '') {
  return items.length > 0 && `${start} ${list([...new Set(items.map(item => item.store ?? item.name))])}${end}.`;
}

function byStatus(items, noun) {
  return [...Map.groupBy(items.filter(isBad), item => item.status)]
    .map(([status, same]) => sentence(same, noun, `: ${status.toLowerCase()}`));
}
