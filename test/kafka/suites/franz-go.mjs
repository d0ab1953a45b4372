// The integration tests of the Go client franz-go. They are downloaded with its module, and run unchanged.
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Child, runToEnd } from '../../interop/runner/processes.mjs'
import { print } from '../../interop/runner/report.mjs'
import { withCluster } from '../runner/cluster.mjs'

const MODULE = 'github.com/twmb/franz-go'
const VERSION = 'v1.22.4'
const BUILD_MS_MAX = 1_800_000
const TEST_SECONDS_MAX = 300

/** Instead of 500,000 for each of the tests with a load. */
const RECORD_COUNT = 20_000

/** The tests of pkg/kgo that use a broker. */
const TESTS = `
  Ping UnknownGroupOffsetFetchPinned Issue1034 SCRAMAuth SCRAMAuthBadCredentials
  Client_Produce Client_ProduceLargeMessages Issue769 Issue831 IssueProduceBrokerTooOldFailsRecords
  IssueProduceSyncManualPartitionNegativeDoesNotPanic
  ConsumeTopicRetrieval ConsumeTopicRetrieval_Many ConsumeRegex DirectPartitionPurge AddRemovePartitions
  Issue325 Issue337 Issue434 Issue523 Issue648 Issue810 Issue865 PauseIssue489 PauseIssueOct2023
  IssueFetchLargerThanBrokerMaxReadBytes Pooling HookPollStart PollWaitStateNoUnderflow LookbackMilli
  ConsumeMaxDecompressBatchBytes GroupSimple GroupETL TxnEtl
  848RegexBrokerResolves ConsumeRegexShareSkipsInternal ShareGroup ShareGroupETL ShareGroupAckOnClose ShareGroupOffsetsAdmin`
  .trim()
  .split(/\s+/)
  .map((name) => `Test${name}`)

/** Tests that fail with TernMQ by its design, with the reason. README.md lists them too. */
const KNOWN_FAILURES = {
  TestConsumeRegex: 'There is no topic __consumer_offsets.',
  TestIssueFetchLargerThanBrokerMaxReadBytes: 'Its record of 5 MiB is larger than maxMessageSize.',
  TestPooling: 'Fetched batches are not compressed.',
  TestConsumeMaxDecompressBatchBytes: 'Fetched batches are not compressed.',
}

export const franzGoSuite = {
  name: 'franz-go',
  needs: ['go'],
  names: () => TESTS,
  isLong: true,
  async run({ name, dir, kind, checks, report }) {
    const program = await build(dir)
    await withCluster({ kind, dir, hasUsers: true }, async (cluster) => {
      for (const test of TESTS.filter((each) => checks.length === 0 || checks.includes(each))) {
        const result = await runTest({ program, test, dir, cluster })
        tell({
          suite: name,
          test,
          known: kind === 'ternmq' ? KNOWN_FAILURES[test] : undefined,
          report,
          ...result,
        })
      }
    })
    await rm(program)
  },
}

function tell({ suite, test, known, report, verdict, skipped, ms, logFile }) {
  for (const each of skipped) print(`# ${suite} ${each}: skipped by franz-go`)
  if (known && verdict === 'FAIL') print(`# ${suite} ${test}: fails as expected. ${known}`)
  else if (known) report.notOk(suite, test, 'it does not fail any more: remove it from the known failures')
  else if (verdict === 'PASS') report.ok(suite, test, ms)
  else if (verdict !== 'SKIP') report.notOk(suite, test, `see ${logFile}`)
}

/** @returns the program with all tests */
async function build(dir) {
  await writeFile(join(dir, 'go.mod'), 'module checks\n')
  const go = (...args) =>
    runToEnd({
      name: 'go',
      command: 'go',
      args,
      cwd: dir,
      logFile: join(dir, 'go.log'),
      limitMs: BUILD_MS_MAX,
    })
  await go('get', '-t', `${MODULE}/pkg/kgo@${VERSION}`)
  await go('test', '-c', '-vet=off', '-o', 'kgo.test', `${MODULE}/pkg/kgo`)
  return join(dir, 'kgo.test')
}

/** Each test has its own process, because one that panics or hangs ends all others in it. */
async function runTest({ program, test, dir, cluster }) {
  const logFile = join(dir, `${test}.log`)
  const startMs = Date.now()
  const results = new Map()
  const child = new Child({
    ...{ name: test, command: program, cwd: dir, logFile },
    args: ['-test.v', '-test.parallel=2', `-test.timeout=${TEST_SECONDS_MAX}s`, `-test.run=^${test}$`],
    env: {
      ...{ KGO_SEEDS: cluster.plain, KGO_TEST_RF: '1', KGO_TEST_RECORDS: String(RECORD_COUNT) },
      ...{ KGO_TEST_SCRAM_SEEDS: cluster.sasl, KGO_TEST_SCRAM: 'operator:operator-secret' },
    },
    onLine(line) {
      const [, verdict, name] = /^\s*--- (PASS|FAIL|SKIP): (\S+)/.exec(line) ?? []
      if (name) results.set(name, verdict)
    },
  })
  const verdict = (await child.ended) === 0 ? results.get(test) : 'FAIL'
  const skipped = [...results.keys()].filter((name) => results.get(name) === 'SKIP')
  return { verdict, skipped, ms: Date.now() - startMs, logFile }
}
