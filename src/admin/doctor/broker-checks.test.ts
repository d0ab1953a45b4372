import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { checkBroker } from './broker-checks.ts'

const NOW_MS = Date.UTC(2026, 11, 1, 12)

/** Findings of doctor about one thing, for a broker with this runtime information. */
function findings(wanted: string, info: Readonly<Record<string, string>>) {
  const broker = { cluster: 'c', brokerName: 'b', brokerId: 0, address: '10.0.0.1:10911' }
  const state = { info: new Map(Object.entries(info)), clock: new VirtualClock(NOW_MS), isMember: false }
  const rows: { ok: string; finding: string; todo: string }[] = []
  checkBroker(broker, state, (what, finding, todo = '') => {
    if (what === wanted) rows.push({ ok: todo === '' ? 'yes' : 'NO', finding, todo })
  })
  return rows
}

describe('doctor', () => {
  it('reports retries whose owner is unknown', () => {
    assert.deepEqual(findings('retries of b', {}), [])
    const [row] = findings('retries of b', { untraceableRetries: '2', untraceableRetryTopic: '%RETRY%a_b' })
    assert.match(row?.finding ?? '', /: 2, the last in %RETRY%a_b\./)
  })

  it('fails for a memory budget that is nearly full, and shows what uses it', () => {
    assert.deepEqual(findings('memory of b', { memoryPercent: '74' }), [])
    const [row] = findings('memory of b', { memoryPercent: '87', memoryUse: 'retained 34 MiB' })
    assert.deepEqual([row?.ok, row?.finding], ['NO', '87 % of the budget is in use: retained 34 MiB'])
  })

  it('shows the folder of each disk, and fails for one that is nearly full', () => {
    const found = findings('disk of b', {
      commitLogDiskRatio: '0.16',
      'commitLogDiskRatio_/log': '0.16',
      consumeQueueDiskRatio: '0.91',
      'consumeQueueDiskRatio_/store': '0.91',
    })
    assert.deepEqual(
      found.map(({ ok, finding }) => [ok, finding]),
      [
        ['yes', '16 % in use: /log'],
        ['NO', '91 % in use: /store'],
      ],
    )
  })

  it('advises what also frees the space of topics with a retention', () => {
    for (const commitLogDiskRatio of ['0.8', '0.91'])
      assert.match(
        JSON.stringify(findings('disk of b', { commitLogDiskRatio })),
        /retention of the largest topics/,
      )
  })

  it('warns of a disk that `cluster problems` reports, and passes', () => {
    const [row] = findings('disk of b', { commitLogDiskRatio: '0.8' })
    assert.equal(row?.ok, 'yes')
    assert.match(row?.finding ?? '', /^80 % in use\. Warning: .* lower fileReservedTime$/)
  })

  it('has one line for a store on one disk, and shows all folders of a log on several disks', () => {
    const one = { 'commitLogDiskRatio_/a': '0.3', consumeQueueDiskRatio: '0.3' }
    const textsOf = (info: Readonly<Record<string, string>>): unknown[] =>
      findings('disk of b', info).map(({ finding }) => finding)
    assert.deepEqual(textsOf({ commitLogDiskRatio: '0.3', ...one }), ['30 % in use: /a'])
    assert.deepEqual(textsOf({ commitLogDiskRatio: '0.3', ...one, 'commitLogDiskRatio_/b': '0.9' }), [
      '30 % in use: /a 30 %, /b 90 %',
    ])
  })

  it('shows since when checkpoints fail, and the reason', () => {
    const reason = "ENOSPC: no space left on device, fdat'/store/consumequeue/T/0/0'"
    const [row] = findings('checkpoints of b', {
      checkpointFailure: reason,
      checkpointFailingMs: '60000',
    })
    assert.equal(row?.ok, 'NO')
    assert.match(
      String(row?.finding),
      /^have failed since 2026-12-01 \d\d:59:00.*: ENOSPC: .*'\/store\/consumequeue/,
    )
  })

  it('shows the folder of a queue that cannot be read', () => {
    const newest = "queue 0 of T cannot be read: EIO: i/o error, scandir '/store/consumequeue/T/0'"
    const [row] = findings('queues of b', { unreadableQueues: '2', unreadableQueueNewest: newest })
    assert.equal(row?.finding, `messages of 2 queues cannot be read. Newest error: ${newest}`)
    assert.match(String(row?.todo), /fsck.*ternmq store rebuild/)
  })
})
