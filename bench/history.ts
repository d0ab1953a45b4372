// Measures what the history costs a broker with 10,000 topics, 50,000 queues and 2,000 groups with offsets in all
// of them. The broker runs in this process, with a disk in memory and a virtual clock, so that 7 days pass quickly.
// Ends with exit code 1 above 32 MiB or 1 % of a core.

import { parseArgs } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { TrendRecorder } from '#ternmq/monitoring/trends/trend-recorder.ts'
import { TRENDS_FOLDER, trendSettings } from '#ternmq/monitoring/trends/trend-settings.ts'
import { keyOf, type TrendStore } from '#ternmq/monitoring/trends/trend-store.ts'

const [TOPICS, QUEUES, GROUPS] = [10_000, 5, 2000]
const SAMPLES = 20
const MIB = 1024 * 1024

const { values: options } = parseArgs({ options: { busy: { type: 'string', default: '0,1000,10000' } } })

setFlagsFromString('--expose-gc')
const collect: () => void = runInNewContext('gc')

const fixture = ModuleFixture.open({ settings: { autoCreatedGroupsMax: GROUPS } })
const { broker, clock, host } = fixture
const topics = Array.from({ length: TOPICS }, (_, index) => fixture.topic(`topic-${index}`, QUEUES))
const groupOf = (index: number): string => `group-${index % GROUPS}`
for (const [index, { name }] of topics.entries()) {
  for (let queueId = 0; queueId < QUEUES; queueId++) {
    broker.store.queues.queue(broker.store.topic(name), queueId)
    broker.offsets.of(groupOf(index), name).commit(queueId, 0)
  }
  fixture.pull(groupOf(index), name, 0, 0)
}

process.stdout.write(
  '| busy topics | sample every | CPU ms per sample | per save | % of a core | memory, MiB | file, MiB | topics left out |\n',
)
process.stdout.write('|---|---|---|---|---|---|---|---|\n')
for (const busy of options.busy.split(',')) await measure(Number(busy))

async function measure(busy: number): Promise<void> {
  const config = {
    historyBytesMax: trendSettings.historyBytesMax.fallback,
    storePathRootDir: `/history-${busy}`,
  }
  const before = usedBytes()
  const recorder = new TrendRecorder({ ...host, config, broker: () => broker }, clock.monoMs())
  const { trendStore } = recorder
  fillWeek(trendStore, busy)
  let sampleMs = 0
  for (let count = 0; count < SAMPLES; count++) {
    for (const [index, topic] of topics.slice(0, busy).entries()) {
      topic.puts.add(300, 0)
      broker.offsets.of(groupOf(index), topic.name).gets.add(300, 0)
    }
    await clock.advance(trendStore.sampleSeconds * 1000)
    sampleMs += (await cpuMsOf(() => recorder.sample())) / SAMPLES
  }
  const memoryMib = (usedBytes() - before) / MIB
  const leftOut = topics
    .slice(0, busy)
    .filter(({ name }) => !trendStore.all.has(keyOf({ kind: 'topic', name }))).length
  const saveMs = await cpuMsOf(() => recorder.save())
  const percent = 100 * (sampleMs / (trendStore.sampleSeconds * 1000) + saveMs / recorder.saveEveryMs)
  const file = host.disk.statSync(`${TRENDS_FOLDER.pathIn(config.storePathRootDir)}/figures`)
  const figures = [sampleMs, saveMs].map((ms) => ms.toFixed(0))
  const sizes = [memoryMib, (file?.sizeBytes ?? Number.NaN) / MIB].map((mib) => mib.toFixed(1))
  process.stdout.write(
    `| ${[busy, `${trendStore.sampleSeconds} s`, ...figures, percent.toFixed(2), ...sizes, leftOut].join(' | ')} |\n`,
  )
  if (percent > 1 || memoryMib > 32 || leftOut > 0) process.exitCode = 1
}

/** Notes figures that change at each sample. Old times get fewer samples, but one for each step that is kept. */
function fillWeek(book: TrendStore, busy: number): void {
  const now = Math.floor(clock.nowMs() / 60_000) * 60
  const topicKeys = topics.slice(0, busy).map(({ name }) => keyOf({ kind: 'topic', name }))
  const groupKeys = topicKeys
    .slice(0, GROUPS)
    .map((_, index) => keyOf({ kind: 'group', name: groupOf(index) }))
  const stepAt = (age: number): number =>
    age > 86_400 ? 7200 : age > 21_600 ? 1800 : age > 3600 ? 900 : age > 900 ? 60 : 30
  for (let age = 7 * 86_400; age > 0; age -= stepAt(age)) {
    Array.from(book.begin(now - age))
    const [count, lag] = [10 * stepAt(age), (age * 7919) % 997]
    const figures = { inCount: count, outCount: count, lag, bytes: undefined }
    for (const key of groupKeys) book.addValues(key, figures)
    for (const key of topicKeys) book.addValues(key, { ...figures, bytes: 10_000 * (7 * 86_400 - age) })
    Array.from(
      book.finish({
        spanMs: 1,
        isLeading: true,
        hasQueues: true,
        diskUsedBytes: 1,
        diskBytes: 2,
        work: TOPICS * QUEUES,
      }),
    )
  }
}

async function cpuMsOf(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  await clock.advanceUntilSettled(work(), 60_000)
  const { system, user } = process.cpuUsage(before)
  return (system + user) / 1000
}

function usedBytes(): number {
  collect()
  collect()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return arrayBuffers + heapUsed
}
