import { oneOf, text, timeMs, timeOption } from '../../../../admin/option.ts'
import { rowOfBody } from '../../../../admin/output/json-rows.ts'
import { namesOf } from '../../../../admin/output/rows.ts'
import { done, type Row, table, type Verb, verb } from '../../../../admin/verb.ts'
import { brokerOptions } from '../../../../admin/verbs/selection.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

const requirementText =
  'This requires a RocketMQ broker with RocksDB. TernMQ stores queues, timers and tables in its own files, which need no such maintenance.'

const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const

/** Display texts, indexed by the status code in RocketMQ's CheckRocksdbCqWriteResult. */
const checkStatusTexts = ['the same', 'different', 'being compared', 'failed'] as const

const compareQueuesVerb = verb('rocksdb', 'queues', {
  about: 'compare consume queues in RocksDB with those in files, before the files are switched off',
  options: {
    topic: text('topic', 'only this topic'),
    from: timeOption('only messages stored at or after this time'),
    ...brokerOptions,
  },
  needs: requirementText,
  mqadmin: {
    name: 'checkRocksdbCqWriteProgress',
    flags: { 'c,cluster': 'cluster', 't,topic': 'topic', 'cf,checkFrom': 'from' },
  },
  async run({ cluster, clock }, input) {
    const checkStoreTime = input.from === undefined ? 0 : timeMs(input.from, clock.nowMs())
    const rows: Row[] = []
    for (const { address, brokerName } of await cluster.readableBrokers(input)) {
      const fields = { topic: input.topic, checkStoreTime }
      const { body } = await cluster.broker(address, RequestCode.CHECK_ROCKSDB_CQ_WRITE_PROGRESS, fields)
      const { checkStatus, ...rest } = rowOfBody(body)
      rows.push({ broker: brokerName, state: checkStatusTexts[Number(checkStatus)] ?? 'unknown', ...rest })
    }
    return table(rows)
  },
})

const exportTablesVerb = verb('rocksdb', 'export-tables', {
  about: 'export the tables of brokers in RocksDB to JSON files',
  options: {
    types: text('types', 'tables, joined by ; (default: topics;subscriptionGroups;consumerOffsets)'),
    ...brokerOptions,
  },
  needs: requirementText,
  mqadmin: {
    name: 'rocksDBConfigToJson',
    flags: {
      'b,brokerAddr': 'broker',
      'c,cluster': 'cluster',
      't,configType': 'types',
      'p,configPath': '',
      'e,exportFile': '',
      'j,jsonEnable': '',
    },
  },
  async run({ cluster }, input) {
    const configType = input.types ?? 'topics;subscriptionGroups;consumerOffsets'
    const masters = await cluster.masters(input)
    for (const { address } of masters)
      await cluster.broker(address, RequestCode.EXPORT_ROCKSDB_CONFIG_TO_JSON, { configType })
    return done(`Exported ${configType} to config/ in the stores of ${namesOf(masters)}.`)
  },
})

const timerEngineCodes = { rocksdb: 'R', file: 'F', R: 'R', F: 'F' } as const

const timerEngineVerb = verb('rocksdb', 'timer-engine', {
  about: 'choose where timer messages are stored',
  options: {
    engine: oneOf('file', ['file', 'rocksdb', 'F', 'R'], 'timer wheel in files, or RocksDB'),
    ...brokerOptions,
  },
  positional: ['engine'],
  needs: requirementText,
  mqadmin: { name: 'switchTimerEngine', flags: { ...brokerFlags, 'e,engineType': 'engine' } },
  async run({ cluster }, input) {
    const masters = await cluster.masters(input)
    for (const { address } of masters)
      await cluster.broker(address, RequestCode.SWITCH_TIMER_ENGINE, { E_T: timerEngineCodes[input.engine] })
    return done(`Timer messages are now stored in ${input.engine} on ${namesOf(masters)}.`)
  },
})

const exportPopsVerb = verb('rocksdb', 'export-pops', {
  about: 'write unacknowledged popped messages from RocksDB to the log',
  options: brokerOptions,
  needs: requirementText,
  mqadmin: { name: 'exportPopRecord', flags: { ...brokerFlags, 'd,dryRun': '' } },
  async run({ cluster }, input) {
    const masters = await cluster.masters(input)
    for (const { address } of masters) await cluster.broker(address, RequestCode.POP_ROLLBACK)
    return done(`Wrote the popped messages to the log on ${namesOf(masters)}.`)
  },
})

export const rocksdbVerbs: readonly Verb[] = [
  compareQueuesVerb,
  exportTablesVerb,
  timerEngineVerb,
  exportPopsVerb,
]
