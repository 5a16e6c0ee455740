// The tables of background work: backlogs, scheduled jobs, and indexes that are not ready.
import { html } from './dom.js';
import { count, dateTime, duration, exact, plural } from './format.js';
import { named, pill, table } from './panels.js';

const title = (name, ...notes) =>
  [html('b', {}, named(name)), html('small', {}, notes.map((note, i) => [i > 0 && ' · ', named(note)]))];

export function backlogTable(work, matches, limit) {
  const items = [
    ...work.outboxes.map(item => ({ ...item, kind: 'outbox' })),
    ...work.queues.map(item => ({ ...item, kind: 'queue' })),
  ].filter(item => matches(item.group));
  return items.length === 0 ? html('p', { class: 'empty' }, 'No backlog is reported.')
    : table('backlogs', ['Name', 'Status', '#Due', '#Oldest', '#~Running', '#~Dead'], items, limit, item => [
      title(item.name, item.kind, item.group),
      pill(item),
      `${count(item.count)}${item.isCapped ? '+' : ''}`,
      duration(item.count > 0 ? item.age : null),
      count(item.running),
      count(item.dead),
    ]);
}

export function jobTable(jobs, now, limit) {
  const moment = time => html('time', { title: new Date(time).toString() }, dateTime(time));
  return table('jobs', ['Job', 'Status', '~Last run', 'Next run'], jobs, limit, job => [
    title(job.name, job.group, job.schedule),
    [pill(job), job.failures > 0 && html('small', { class: 'error' }, plural(job.failures, 'failed attempt'))],
    job.started == null ? 'Never' : [
      moment(job.started), html('small', {}, job.duration == null ? 'not finished' : `took ${duration(job.duration)}`),
    ],
    [
      moment(job.next),
      html('small', {}, job.next > now ? `in ${duration((job.next - now) / 1000)}` : 'due'),
    ],
  ]);
}

export function indexTable(indexes, limit) {
  const columns = ['Index', 'Status', '#~Keys read', '#Duplicates', '#~Items left out'];
  return table('indexes', columns, indexes, limit, index => [
    title(index.name, index.group, index.prefix),
    pill(index),
    count(index.scanned),
    exact(index.duplicates),
    exact(index.items),
  ]);
}
