// Lays out regions in a row, or in a column if they do not fit. Arrows run on rails beside the boxes, one rail for
// each leader, so they never cross a box. Linked clusters hang below.
import { render, svg } from './dom.js';

const boxHeight = 84, minBoxWidth = 190, maxBoxWidth = 250;
const pad = 14, gap = 18, caption = 26, railGap = 12, linkHeight = 68;
const ruler = document.createElement('canvas').getContext('2d');
const family = getComputedStyle(document.body).fontFamily;

export function drawDiagram(target, { regions, edges, peers }) {
  const width = Math.max(maxBoxWidth, target.clientWidth);
  const leaders = [...new Set(edges.map(edge => edge.from))].sort((a, b) => a - b);
  const rails = 22 + railGap * Math.max(1, leaders.length);
  const layout = inRow(regions, width, rails) ?? inColumn(regions, width, rails);
  const linked = placePeers(peers, layout, width);
  const height = Math.max(layout.bottom, ...linked.map(peer => peer.y + boxHeight)) + 2;
  const boxes = new Map(layout.boxes.map(box => [box.id, box]));
  render(target, svg('svg', { width, height, role: 'group', 'aria-label': 'Topology' },
    svg('g', {}, linked.length > 0 &&
      svg('rect', { class: 'cluster', rx: 16, ...rectOf(layout.outline) })),
    svg('g', {}, layout.regions.map(drawRegion)),
    svg('g', {}, edges.filter(edge => boxes.has(edge.from) && boxes.has(edge.to))
      .sort((a, b) => (a.health === 'ok') - (b.health === 'ok'))
      .map(edge => drawEdge(edge, boxes, leaders, layout))),
    svg('g', {}, layout.boxes.map(box => drawBox(box, { class: 'node', 'data-node': box.id }))),
    svg('g', {}, linked.map(peer => [drawLink(peer), drawBox(peer, { class: 'peer' })]))));
}

function inRow(regions, width, rails) {
  const total = regions.reduce((sum, region) => sum + region.boxes.length, 0);
  const spacing = (total + regions.length) * pad + (regions.length - 1) * gap;
  const w = Math.min(maxBoxWidth, Math.floor((width - 2 * pad - spacing) / total));
  if (w < minBoxWidth) return null;

  const spread = Math.min(56, (width - 2 * pad - spacing - total * w) / Math.max(1, regions.length - 1));
  const used = total * w + spacing + spread * (regions.length - 1);
  const start = Math.round((width - used) / 2), y = total > 1 ? rails : pad, h = pad + boxHeight + caption + 4;
  const layout = { isRow: true, regions: [], boxes: [], rail: y - 14, bottom: y + h + pad };
  let x = start;
  for (const region of regions) {
    const regionWidth = region.boxes.length * (w + pad) + pad;
    layout.regions.push({ name: region.name, x, y, w: regionWidth, h });
    layout.boxes.push(...region.boxes.map((box, i) => ({ ...box, x: x + pad + i * (w + pad), y: y + pad, w })));
    x += regionWidth + gap + spread;
  }
  return { ...layout, outline: { x: start - pad + 1, y: 1, w: used + 2 * pad - 2, h: layout.bottom - 1 } };
}

function inColumn(regions, width, rails) {
  const w = Math.min(420, width - rails - 8), x = Math.round((width - w + rails - 8) / 2);
  const layout = { isRow: false, regions: [], boxes: [], rail: x - 14 };
  let y = 8;
  for (const region of regions) {
    const h = region.boxes.length * (boxHeight + 10) + caption + 4;
    layout.regions.push({ name: region.name, x, y, w, h });
    layout.boxes.push(...region.boxes.map((box, i) =>
      ({ ...box, x: x + 10, y: y + 10 + i * (boxHeight + 10), w: w - 20 })));
    y += h + 8;
  }
  return { ...layout, bottom: y, outline: { x: x - rails + 1, y: 1, w: w + rails + 6, h: y - 1 } };
}

function placePeers(peers, { outline, bottom }, width) {
  const w = Math.min(maxBoxWidth, width - 40), pitch = w + 80;
  if (peers.length === 1 || (peers.length - 1) * pitch + 40 < outline.w && peers.length * pitch < width) {
    return peers.map((peer, i) => {
      const middle = width / 2 + (i - (peers.length - 1) / 2) * pitch, y = bottom + linkHeight;
      return { ...peer, x: middle - w / 2, y, w, route: [[middle, bottom], [middle, y]], label: [middle, y - 34] };
    });
  }

  // Stacked, each with its own wire at the left.
  const step = Math.min(railGap, 36 / peers.length), x = outline.x + 26 + step * peers.length;
  return peers.map((peer, i) => {
    const y = bottom + 40 + i * (boxHeight + 44), middle = y + boxHeight / 2, trunk = x - 22 - step * i;
    return { ...peer, x, y, w, route: [[trunk, bottom], [trunk, middle], [x, middle]], label: [x + w / 2, y - 16] };
  });
}

function drawRegion(region) {
  return svg('g', { class: 'region' },
    svg('rect', { rx: 12, ...rectOf(region) }),
    svg('text', { x: region.x + pad, y: region.y + region.h - 10 }, fit(region.name, region.w - 2 * pad, '600 12px')));
}

function drawEdge(edge, boxes, leaders, { isRow, rail }) {
  const lane = leaders.indexOf(edge.from);
  const shift = (lane - (leaders.length - 1) / 2) * Math.min(14, 64 / leaders.length);
  const port = box => isRow ? [box.x + box.w / 2 + shift, box.y] : [box.x, box.y + boxHeight / 2 + shift];
  const onRail = ([x, y]) => isRow ? [x, rail - lane * railGap] : [rail - lane * railGap, y];
  const from = port(boxes.get(edge.from)), to = port(boxes.get(edge.to));
  const route = [from, onRail(from), onRail(to), to];
  return svg('g', { class: `edge ${edge.health}` }, drawRoute(route), drawHead(route));
}

function drawLink(peer) {
  const route = peer.direction === 'in' ? peer.route.toReversed() : peer.route;
  const text = `${fit(peer.name, 80, '600 12px')} · ${peer.figures}`;
  const [x, y] = peer.label, w = measure(text, '600 12px') + 20;
  return svg('g', { class: `edge link ${peer.health}` },
    drawRoute(route),
    peer.direction !== 'none' && drawHead(route),
    peer.direction === 'both' && drawHead(route.toReversed()),
    svg('rect', { rx: 11, ...rectOf({ x: x - w / 2, y: y - 11, w, h: 22 }) }),
    svg('text', { x, y: y + 4, 'text-anchor': 'middle' }, text));
}

function drawRoute(points) {
  const corners = points.slice(1, -1).map((point, i) =>
    `L${toward(point, points[i], 9)} Q${point} ${toward(point, points[i + 2], 9)}`);
  const d = `M${points[0]} ${corners.join(' ')} L${toward(points.at(-1), points.at(-2), 6)}`;
  return [svg('path', { class: 'wire', d }), svg('path', { class: 'flow', d })];
}

function drawHead(points) {
  const [x, y] = points.at(-1), [bx, by] = toward([x, y], points.at(-2), 9);
  const dx = (by - y) / 2, dy = (bx - x) / 2;
  return svg('path', { class: 'head', d: `M${x},${y} L${bx + dx},${by + dy} L${bx - dx},${by - dy} Z` });
}

function drawBox(box, attributes) {
  const { x, y, w } = box;
  const badgeWidth = box.badge ? measure(box.badge, '600 11px') + 16 : 0;
  const self = box.isSelf && 'this server';
  const classes = `box ${attributes.class} ${box.health}${box.isLeader ? ' leader' : ''}`;
  return svg('g', { ...attributes, class: classes },
    svg('title', {}, [box.title, box.hint].filter(Boolean).join('\n')),
    svg('rect', { class: 'frame', rx: 10, ...rectOf({ x, y, w, h: boxHeight }) }),
    svg('circle', { cx: x + 18, cy: y + 22, r: 4 }),
    svg('text', { class: 'title', x: x + 29, y: y + 27 }, fit(box.title, w - 44 - badgeWidth, '600 14px')),
    box.badge && svg('g', { class: 'badge' },
      svg('rect', { rx: 10, ...rectOf({ x: x + w - 10 - badgeWidth, y: y + 12, w: badgeWidth, h: 20 }) }),
      svg('text', { x: x + w - 10 - badgeWidth / 2, y: y + 26, 'text-anchor': 'middle' }, box.badge)),
    box.lines.map((line, i) => svg('text', { x: x + 14, y: y + 51 + i * 19 },
      fit([line, i === 0 && self].filter(Boolean).join(' · '), w - 26, '12px'))));
}

function toward([x, y], [toX, toY], distance) {
  return [x + Math.sign(toX - x) * distance, y + Math.sign(toY - y) * distance];
}

function rectOf({ x, y, w, h }) {
  return { x, y, width: w, height: h };
}

function measure(text, font) {
  ruler.font = `${font} ${family}`;
  return ruler.measureText(text).width;
}

function fit(text, width, font) {
  if (measure(text, font) <= width) return text;
  const letters = [...text].slice(0, 100);
  while (letters.length > 0 && measure(`${letters.join('')}…`, font) > width) letters.pop();
  return `${letters.join('')}…`;
}
