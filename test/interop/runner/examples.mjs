// Runs RocketMQ's example classes unmodified. They get the target from NAMESRV_ADDR. The suite
// checks what they print.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { QUICK_JVM } from './jvm.mjs'
import { jarsOf } from './places.mjs'
import { Child } from './processes.mjs'
import { withTarget } from './targets.mjs'

const EXAMPLE_MS_MAX = 180_000

/**
 * Maximum number of starts of an example that fails before its first result. Its client
 * waits only 3 s for the first response, which a busy machine can miss.
 */
const STARTS_MAX = 3
const PACKAGE = 'org.apache.rocketmq.example'
const TIMED_OUT = 'RemotingTooMuchRequestException'
const SENT = /sendStatus=SEND_OK/g
const RECEIVED = /\bqueueOffset=\d+/g

/**
 * One runs at a time, because several starting JVMs starve all suites. An example passes if
 * `pattern` was printed `count` times. Those with `ends` must also exit with code 0, the others are
 * stopped.
 */
const pulling = [
  { main: 'quickstart.Producer', pattern: SENT, count: 1000, ends: true },
  // TopicTest now contains the 1000 messages of the quick start, with TagA
  { main: 'quickstart.Consumer', pattern: RECEIVED, count: 1000 },
  { main: 'broadcast.PushConsumer', pattern: RECEIVED, count: 1000 },
  // suspends a queue for 3 s from time to time, so part of the messages is enough
  { main: 'ordermessage.Consumer', pattern: RECEIVED, count: 50, more: true },
  { main: 'simple.LitePullConsumerSubscribe', pattern: RECEIVED, count: 1000 },
  // reads two of the four queues, one of them from offset 10
  { main: 'simple.LitePullConsumerAssign', pattern: RECEIVED, count: 100, more: true },
  { main: 'simple.PushConsumer', pattern: RECEIVED, count: 1000 },
  { main: 'ordermessage.Producer', pattern: SENT, count: 100, ends: true },
  { main: 'simple.AsyncProducer', pattern: /^\d+ +OK [0-9A-F]+/gm, count: 100, ends: true },
  { main: 'filter.TagFilterProducer', pattern: SENT, count: 60, ends: true },
  { main: 'simple.Producer', pattern: SENT, count: 128, ends: true },
  { main: 'batch.SimpleBatchProducer', pattern: SENT, count: 1 },
  { main: 'filter.TagFilterConsumer', pattern: RECEIVED, count: 40 },
]

/** These need a target of their own: the group of PopConsumer must not exist, and simple.PushConsumer uses it too. */
const popping = [
  { main: 'simple.Producer', pattern: SENT, count: 128, ends: true },
  { main: 'simple.PopConsumer', pattern: RECEIVED, count: 128, more: true },
]

/** Names for `--check`, and the function of the suite. */
export const examples = suiteOf(pulling)
export const popExamples = suiteOf(popping)

function suiteOf(all) {
  return {
    names: () => all.map(({ main }) => main),
    run: (options) => runExamples(all, options),
  }
}

/** Time to wait for unexpected additional messages. */
const SILENCE_MS = 500

async function runExamples(all, { name, dir, kind, lie, checks, report }) {
  await withTarget({ kind, dir: join(dir, 'target'), lie }, async (target) => {
    const chosen = all.filter(({ main }) => checks.length === 0 || checks.includes(main))
    for (const example of chosen) await runExample({ example, suite: name, dir, target, report })
  })
}

async function runExample({ example, suite, dir, target, report }) {
  const started = Date.now()
  let run
  for (let start = 1; start <= STARTS_MAX; start++) {
    const home = join(dir, `${example.main}-${start}`)
    await mkdir(home)
    run = await runOnce({ example, home, target })
    if (!run.hasFailedAtOnce) break
  }
  const { how, printedCount, hasThrown } = run
  const countIsRight = example.more ? printedCount >= example.count : printedCount === example.count
  if (countIsRight && !hasThrown && (how === undefined || how === 0)) {
    report.pass(`${suite} ${example.main}`, Date.now() - started)
  } else {
    const end = hasThrown
      ? ', and its main method threw an exception'
      : how === undefined
        ? ''
        : `, ended with ${how}`
    report.fail(
      `${suite} ${example.main}`,
      `printed ${printedCount} of ${example.count} (${example.pattern})${end}`,
    )
  }
}

/**
 * @returns exit status (undefined if it was stopped), number of matching lines, whether the main
 *   method threw, and whether it failed before its first result. Some examples print a timeout, and continue
 */
async function runOnce({ example, home, target }) {
  let printed = ''
  let printedCount = 0
  let hasThrown = false
  let complete
  const full = new Promise((resolve) => {
    complete = resolve
  })
  const child = new Child({
    name: example.main,
    command: 'java',
    args: [
      ...[...QUICK_JVM, '-Xmx256m', `-Duser.home=${home}`],
      ...['-cp', jarsOf('example'), `${PACKAGE}.${example.main}`],
    ],
    env: { NAMESRV_ADDR: target.namesrv },
    cwd: home,
    logFile: join(home, 'example.log'),
    onOutput: (text) => {
      printed += text
      printedCount = printed.match(example.pattern)?.length ?? 0
      hasThrown ||= printed.includes('Exception in thread "main"')
      if (hasThrown || (!example.ends && printedCount >= example.count)) complete()
    },
  })
  const limit = setTimeout(() => child.kill('SIGKILL'), EXAMPLE_MS_MAX)
  const how = await Promise.race([child.ended, full])
  if (how === undefined) {
    await new Promise((resolve) => setTimeout(resolve, SILENCE_MS))
    await child.stop()
  }
  clearTimeout(limit)
  const [beforeResults] = printed.split(example.pattern, 1)
  const hasFailedAtOnce = (hasThrown && printedCount === 0) || beforeResults.includes(TIMED_OUT)
  return { how, printedCount, hasThrown, hasFailedAtOnce }
}
