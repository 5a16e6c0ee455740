// Turns the server's state into the boxes and arrows of the diagram.
import { capitalize, count, duration, highest, host, plural, worst } from './format.js';

export function clusterModel(state, groups) {
  const names = new Set(groups.map(group => group.store ?? group.name));
  const replicas = groups.flatMap(group => group.replicas.map(replica => ({ ...replica, group })));
  const byNode = Map.groupBy(replicas, replica => replica.node);
  const nodes = state.nodes.filter(node => byNode.has(node.id) || (node.isSelf && groups.length === 0)
    || (node.placement && groups === state.groups));
  const followers = replicas.filter(replica => replica.group.leader != null && replica.role !== 'leader');
  const links = state.links.filter(link => names.has(link.group));
  return {
    regions: regionsOf(nodes.map(node => nodeBox(node, byNode.get(node.id) ?? [], groups.length))),
    edges: [...Map.groupBy(followers, replica => `${replica.group.leader}>${replica.node}`).values()]
      .map(same => ({ from: same[0].group.leader, to: same[0].node, health: worst(same).health })),
    peers: [...Map.groupBy(links, link => `${link.peerId ?? link.peerAddresses} ${link.direction}`).values()]
      .map(peerBox),
  };
}

export function gatewayModel(state) {
  const gateway = { id: 0, title: 'Gateway', health: 'ok', lines: [host(state.address ?? '')] };
  const sources = state.sources.map((source, i) => ({
    id: i + 1,
    title: source.name,
    region: 'Sources',
    health: source.health,
    badge: source.status,
    lines: [`${count(source.rate)} requests/s`, source.p99 == null ? '' : `p99 ${duration(source.p99)}`],
  }));
  return {
    regions: [{ name: 'This server', boxes: [gateway] }, ...regionsOf(sources)],
    edges: sources.map(source => ({ from: 0, to: source.id, health: source.health })),
    peers: [],
  };
}

function regionsOf(boxes) {
  return [...Map.groupBy(boxes, box => box.region ?? '')]
    .map(([name, members], _, all) => ({ name: name || (all.length > 1 ? 'No region' : 'Cluster'), boxes: members }));
}

function nodeBox(node, replicas, groupCount) {
  const led = replicas.filter(replica => replica.role === 'leader').length;
  const roles = new Set(replicas.map(replica => replica.role));
  // One unknown lag could be the highest.
  const lags = replicas.filter(replica => replica.role !== 'leader').map(replica => replica.lag);
  const lag = lags.some(each => each == null) ? null : highest(lags);
  const role = led === 0 ? capitalize(roles.size === 1 ? [...roles][0] : 'follower')
    : groupCount === 1 ? 'Leader' : `Leads ${led}`;
  const isUp = node.health === 'ok';
  return {
    id: node.id,
    title: `Node ${node.id}`,
    region: node.region,
    health: isUp && replicas.length ? worst(replicas).health : node.health,
    isSelf: node.isSelf,
    isLeader: isUp && led > 0,
    badge: !isUp ? node.status
      : node.placement === 'draining' ? 'Draining' : node.placement && replicas.length === 0 ? 'Empty' : role,
    lines: [
      host(node.address ?? ''),
      [lag != null && `Lag ${count(lag)}`, node.uptime != null && `Up ${duration(node.uptime)}`]
        .filter(Boolean).join(' · '),
    ],
    hint: [node.address, node.version && `Version ${node.version}`, node.error].filter(Boolean).join('\n'),
  };
}

function peerBox(links) {
  const link = worst(links);
  const ofAll = key => links.some(each => each[key] == null) ? null : highest(links.map(each => each[key]));
  const lag = ofAll('lag'), rpo = ofAll('rpo');
  return {
    title: { out: 'Standby cluster', in: 'Primary cluster', both: 'Active peer' }[link.direction] ?? 'Linked cluster',
    direction: link.direction,
    health: link.health,
    badge: link.status,
    lines: [link.peerAddresses.map(host).join(', '), link.peerId ? `Cluster …${link.peerId.slice(-8)}` : ''],
    hint: [...link.peerAddresses, link.error].filter(Boolean).join('\n'),
    name: links.every(each => each.name === link.name) ? link.name : plural(links.length, 'link'),
    figures: `Lag ${lag == null ? 'unknown' : count(lag)} · RPO ${rpo == null ? 'unknown' : duration(rpo)}`,
  };
}
