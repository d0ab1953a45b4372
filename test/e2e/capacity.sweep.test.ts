import assert from 'node:assert/strict'
import { readdirSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { until } from '../harness/eventually.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

const SHORT = ['bench', '--capacity', '--seconds', '1', '--warm-seconds', '0', '--producers', '4']

const { bavail, bsize } = statfsSync(tmpdir())
const needsSpace = { skip: bavail * bsize < 5 * 1024 ** 3 && 'the measurement needs 4 GiB of free space' }

it(
  'bench --capacity measures a Raft group, and calculates from what it has measured',
  needsSpace,
  async (t) => {
    const dir = testFolder(t)
    const plan = '--rate 2000 --size 1KiB --days 7 --replicas 3 --cores 4096 --disk-size 1TiB --json'.split(
      ' ',
    )
    // the settings of a real broker must not reach those of the trial
    const environment = { TERNMQ_STORE_PATH_COMMIT_LOG: join(dir, 'real-log') }
    const { code, stderr, stdout } = await new ServerProcess(t, [...SHORT, '--dir', dir, ...plan], {
      environment,
    }).ended
    assert.deepEqual([code, stderr, readdirSync(dir)], [0, '', []])
    const { cost, disk, done, loopbackBytesPerS, sizing, table } = JSON.parse(stdout)
    assert.equal(new Set(table.map((row: Record<string, number>) => `${row.size} ${row.producers}`)).size, 12)
    for (const row of table)
      assert(row.recordBytes > row.size && row.recordBytes < row.size + 300, JSON.stringify(row))
    for (const figure of [cost.sendUs, cost.readUs, disk.writeBytesPerS, disk.syncsPerS, loopbackBytesPerS])
      assert(figure > 0, stdout)
    assert.equal(sizing.limits.diskSpace.needed, 2000 * 7 * 86_400 * (cost.recordBytes + 40))
    assert.equal(sizing.limits.diskSpace.perMachine, 0.75 * 1024 ** 4)
    assert(sizing.sets >= 2 && sizing.machines === sizing.sets * 3)
    assert.match(done, /2,000\/s x 604,800 s x 1,2\d\d B = 1\.\d+ TiB/)
    assert.match(
      done,
      new RegExp(`You need ${sizing.brokers} brokers on ${sizing.machines} machines: \\d+ Raft groups of 3`),
    )
  },
)

it('bench --capacity measures a master with its slave, in the current folder', needsSpace, async (t) => {
  const cwd = testFolder(t)
  const { code, stdout } = await new ServerProcess(t, [...SHORT, '--rate', '1', '--replicas', '2'], { cwd })
    .ended
  assert.deepEqual([code, readdirSync(cwd)], [0, []])
  assert.match(stdout, /You need 2 brokers on 2 machines: 1 master with a slave\./)
  assert.match(stdout, /So short a trial overstates the CPU time/)
})

for (const [signal, expected] of [
  ['SIGINT', 1],
  ['SIGTERM', 143],
] as const)
  it(`bench --capacity leaves no store after ${signal}`, needsSpace, async (t) => {
    const cwd = testFolder(t)
    const bench = new ServerProcess(t, ['bench', '--capacity', '--seconds', '1', '--warm-seconds', '600'], {
      cwd,
    })
    const names = new Set<string>()
    // the first folder is that of the disk, the second has the brokers
    await until(() => readdirSync(cwd).some((name) => names.add(name).size > 1))
    const { code } = await bench.stop(signal)
    assert.deepEqual([code, readdirSync(cwd)], [expected, []])
  })

it('bench refuses options that would have no effect', async (t) => {
  for (const [words, cause] of [
    ['bench', /Give a topic to measure a cluster, or --capacity/],
    ['bench orders --replicas 3', /--replicas requires --capacity/],
    ['bench orders --capacity', /Leave out the topic/],
    ['bench --capacity --consumers 4', /use --groups/],
    ['bench --capacity --days 0', /--days must be a number of days/],
    ['bench --capacity --rate 10 --peak-rate 5', /--peak-rate must not be below --rate/],
  ] as const) {
    const { code, stderr } = await new ServerProcess(t, words.split(' ')).ended
    assert.equal(code, 2, words)
    assert.match(stderr, cause)
  }
})
