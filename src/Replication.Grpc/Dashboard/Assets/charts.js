import { html, render, svg } from './dom.js';
import { clock } from './format.js';

const height = 150, left = 56, right = 8, top = 8, bottom = 22;
const minSpan = 60_000;

// Surveys stop while nobody watches. A line must not bridge that time.
const maxGap = 15_000;

/** Draws samples as lines. The legend shows the latest values, or those under the pointer. */
export function drawChart(target, samples, series, format, pointerX) {
  const width = target.clientWidth;
  const end = samples.at(-1)?.time ?? Date.now();
  const span = Math.max(minSpan, end - (samples[0]?.time ?? end));
  const peak = Math.max(0, ...samples.flatMap(sample => series.map(line => sample[line.key] ?? 0)));
  const max = roundUp(peak);
  const x = time => left + (width - left - right) * (1 - (end - time) / span);
  const y = value => top + (height - top - bottom) * (1 - value / max);
  const distance = sample => Math.abs(x(sample.time) - pointerX);
  const pointed = pointerX != null && samples.length > 0 && samples.reduce((a, b) => distance(b) < distance(a) ? b : a);
  const shown = pointed || samples.at(-1);

  render(target,
    svg('svg', { width, height, role: 'img', 'aria-label': series.map(line => line.label).join(', ') },
      [0, max / 2, max].map(value => [
        svg('line', { class: 'grid', x1: left, x2: width - right, y1: y(value), y2: y(value) }),
        (peak > 0 || value === 0) &&
          svg('text', { x: left - 8, y: y(value) + 4, 'text-anchor': 'end' }, format(value)),
      ]),
      [[1, 'start'], [0.5, 'middle'], [0, 'end']].map(([part, anchor]) =>
        svg('text', { x: x(end - span * part), y: height - 4, 'text-anchor': anchor }, clock(end - span * part))),
      series.toReversed().map(line => svg('g', { class: line.style }, runsOf(samples, line).map(run => {
        const points = run.map(s => `${x(s.time).toFixed(1)},${y(s[line.key]).toFixed(1)}`).join(' ');
        const base = `V${y(0)} H${x(run[0].time).toFixed(1)} Z`;
        if (run.length === 1) return svg('circle', { cx: x(run[0].time), cy: y(run[0][line.key]), r: 2.5 });
        return [
          line.filled && svg('path', { class: 'area', d: `M${points} ${base}` }),
          svg('path', { class: 'line', d: `M${points}` }),
        ];
      }))),
      peak === 0 && svg('text', { x: (left + width) / 2, y: y(max * 0.7), 'text-anchor': 'middle', class: 'empty' },
        samples.length ? 'No requests' : 'Collecting data'),
      pointed && svg('line', { class: 'cursor', x1: x(pointed.time), x2: x(pointed.time), y1: top, y2: y(0) })),
    html('div', { class: 'legend' },
      series.map(line => html('span', { class: line.style }, line.label, html('b', {}, format(shown?.[line.key])))),
      pointed && html('time', {}, clock(pointed.time))));
}

// A sparse line is drawn only where it leaves zero.
function runsOf(samples, { key, sparse }) {
  const isDrawn = i => samples[i]?.[key] != null && (!sparse || [i - 1, i, i + 1].some(j => samples[j]?.[key] > 0));
  const runs = [];
  samples.forEach((sample, i) => {
    if (!isDrawn(i)) return;
    if (!isDrawn(i - 1) || sample.time - samples[i - 1].time > maxGap) runs.push([]);
    runs.at(-1).push(sample);
  });
  return runs;
}

function roundUp(value) {
  if (value <= 0) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 1.2, 1.6, 2, 3, 4, 6, 8, 10].find(step => step * power >= value * (1 - 1e-9));
}
