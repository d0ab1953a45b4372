import assert from 'node:assert/strict'
import { join } from 'node:path'
import { runBoard } from './boards.ts'
import { type Checks, eventually } from './check.ts'
import type { Prometheus } from './prometheus.ts'
import type { Scene } from './scene.ts'

export const EXPORTER_BOARDS = ['rocketmq_exporter_overview.json', 'rocketmq_exporter.json']

/**
 * What the boards of rocketmq-exporter (commit e1ab2dd) need: labels that they select, group by or show, and the
 * metrics that must have them, without `rocketmq_`. All need Cluster and Env too.
 */
const NEEDS: readonly (readonly [labels: string, prefix: string, names: string])[] = [
  ['broker', '', 'broker_tps broker_qps topic_retry_offset topic_dlq_offset'],
  ['broker topic', 'producer_', 'tps message_size offset'],
  [
    'broker topic group',
    '',
    'consumer_tps consumer_message_size consumer_offset group_get_latency_by_storetime',
  ],
  ['topic group', 'group_', 'diff retrydiff'],
  ['topic group clientId', 'client_consume_', 'fail_msg_count fail_msg_tps ok_msg_tps rt'],
  ['topic group clientId', 'client_consumer_', 'pull_rt pull_tps'],
  ['brokerIP', 'brokeruntime_pmdt_', '0ms 0to10ms 10to50ms 50to100ms 100to200ms 200to500ms 500to1s'],
  ['brokerIP', 'brokeruntime_pmdt_', '1to2s 2to3s 3to4s 4to5s 5to10s 10stomore'],
  [
    'brokerIP',
    'brokeruntime_',
    'send_threadpoolqueue_headwait_timemills pull_threadpoolqueue_headwait_timemills',
  ],
  ['brokerIP', 'brokeruntime_', 'query_threadpoolqueue_headwait_timemills'],
  ['brokerIP', 'brokeruntime_', 'put_tps10 getfound_tps10 getmiss_tps10 gettotal_tps10 gettransfered_tps10'],
  [
    'brokerIP',
    'brokeruntime_',
    'commitlog_disk_ratio consumequeue_disk_ratio commitlog_minoffset commitlog_maxoffset',
  ],
  [
    'brokerIP',
    'brokeruntime_',
    'commitlogdir_capacity_free commitlogdir_capacity_total dispatch_behind_bytes',
  ],
  ['brokerIP', 'brokeruntime_', 'put_message_size_total put_message_average_size earliest_message_timestamp'],
  ['brokerIP', 'brokeruntime_msg_', 'put_total_today_now puttotal_todaymorning puttotal_yesterdaymorning'],
  ['brokerIP', 'brokeruntime_msg_', 'gettotal_today_now gettotal_todaymorning gettotal_yesterdaymorning'],
]

/** @param boardsDir a checkout of the exporter. Undefined: only what its boards need is checked */
export function exporterChecks(prometheus: Prometheus, scene: Scene, boardsDir: string | undefined): Checks {
  const ofBoard = (dir: string, file: string): [string, Checks[string]] => [
    `exporter: ${file}`,
    async () =>
      `all ${await scene.whileAhead(() => runBoard(prometheus, join(dir, file)))} queries have series`,
  ]
  return {
    'exporter: the metrics and labels of its boards have series': async () => {
      const selectors = NEEDS.flatMap(([labels, prefix, names]) => {
        const matchers = `Cluster Env ${labels}`.split(' ').map((label) => `${label}!=""`)
        return names.split(' ').map((name) => `rocketmq_${prefix}${name}{${matchers}}`)
      })
      for (const selector of selectors)
        await eventually(async () => assert.notDeepEqual(await prometheus.query(selector), [], selector))
      return `${selectors.length} metrics`
    },
    ...Object.fromEntries(
      boardsDir === undefined ? [] : EXPORTER_BOARDS.map((file) => ofBoard(boardsDir, file)),
    ),
  }
}
