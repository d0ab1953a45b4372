import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { silentLog, TEST_START_MS } from '../../store/test-kit/test-store.ts'
import { TablePoller } from './table-poller.ts'

type Fields = Readonly<Record<string, string>>

/** A master that answers like RocketMQ 5.5.0, and a slave that copies its tables. */
class Run {
  readonly clock = new VirtualClock(TEST_START_MS)
  topics = Array.from({ length: 2001 }, (_, index) => `t${index}`)
  version = 1
  offsets = '{"offsetTable":{"t1@g":{0:7}},"pullOffsetTable":{"t1@g":{0:9}}}'
  masterEnd = 0
  logEnd = 0
  master: string | undefined = 'master'
  /** Called before each response. */
  onRequest: (code: number, fields: Fields) => void = () => undefined
  readonly taken = new Map<string, string>()
  readonly requests: TablePoller

  constructor(t: TestContext) {
    const { taken } = this
    const requests = new TablePoller({
      clock: this.clock,
      log: silentLog,
      logEnd: () => this.logEnd,
      plainMaster: () => this.master,
      invoke: async (_, { code, extFields = {} }) => this.#respond(code, extFields),
      tables: {
        *prepare(name, content) {
          yield
          return () => taken.set(name, content.toString())
        },
      },
    })
    this.requests = requests
    requests.start()
    t.after(() => requests.stop())
  }

  get topicsTaken(): string[] {
    return Object.keys(JSON.parse(this.taken.get('topics.json') ?? '{}').topicConfigTable ?? {})
  }

  #respond(code: number, fields: Fields): RemotingCommand {
    this.onRequest(code, fields)
    const command = { code: 0, language: 0, version: 0, opaque: 0, flag: 1, remark: undefined, extFields: {} }
    const body = (text: string): RemotingCommand => ({ ...command, body: Buffer.from(text) })
    const dataVersion = { counter: this.version, stateVersion: 0, timestamp: 5 }
    switch (code) {
      case RequestCode.GET_ALL_TOPIC_CONFIG: {
        const seq = Number(fields.topicSeq)
        const names = this.topics.slice(seq, seq + Number(fields.maxTopicNum))
        const topicConfigTable = Object.fromEntries(names.map((topicName) => [topicName, { topicName }]))
        const topicQueueMappingDetailMap = seq === 0 ? { S: { epoch: 7 } } : {}
        const page = body(JSON.stringify({ dataVersion, topicConfigTable, topicQueueMappingDetailMap }))
        return { ...page, extFields: { totalTopicNum: String(this.topics.length) } }
      }
      case RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG:
        return body(JSON.stringify({ dataVersion, subscriptionGroupTable: {}, forbiddenTable: {} }))
      case RequestCode.GET_ALL_CONSUMER_OFFSET:
        return body(this.offsets)
      case RequestCode.GET_BROKER_RUNTIME_INFO:
        return body(JSON.stringify({ table: { commitLogMaxOffset: String(this.masterEnd) } }))
      case RequestCode.GET_ALL_MESSAGE_REQUEST_MODE:
        return { ...command, code: 3, body: Buffer.alloc(0) }
      default:
        return body('{}')
    }
  }
}

describe('the tables of a master of RocketMQ', () => {
  it('are copied with all pages, also if the last one has one entry', async (t) => {
    const run = new Run(t)
    await run.clock.advance(2000)
    assert.equal(run.topicsTaken.length, 2001)
    assert.deepEqual([...run.taken.keys()].sort(), [
      'consumerOffset.json',
      'delayOffset.json',
      'subscriptionGroup.json',
      'timercheck',
      'topicQueueMapping.json',
      'topics.json',
    ])
    assert.equal(run.taken.get('topicQueueMapping.json'), '{"topicQueueMappingInfoMap":{"S":{"epoch":7}}}')
  })

  it('are requested from the first page again if they change meanwhile', async (t) => {
    const run = new Run(t)
    run.onRequest = (code, { topicSeq }) => {
      if (code !== RequestCode.GET_ALL_TOPIC_CONFIG || topicSeq === '0' || run.version > 1) return
      run.version++
      run.topics = run.topics.slice(1)
    }
    await run.clock.advance(2000)
    assert.deepEqual(run.topicsTaken, run.topics)
  })

  it('are not copied again until they change, and then within 5 s', async (t) => {
    const run = new Run(t)
    await run.clock.advance(2000)
    run.taken.clear()
    await run.clock.advance(10_000)
    assert.deepEqual([...run.taken.keys()], [])
    run.version++
    run.topics = ['new']
    run.offsets = '{"offsetTable":{"t1@g":{0:8}}}'
    await run.clock.advance(5000)
    assert.deepEqual(run.topicsTaken, ['new'])
    assert.equal(run.taken.get('consumerOffset.json'), run.offsets)
  })

  it('do not skip delayed messages whose copies this slave does not have yet', async (t) => {
    const run = new Run(t)
    run.masterEnd = 100
    await run.clock.advance(6000)
    assert.equal(run.taken.has('delayOffset.json'), false)
    run.logEnd = 100
    await run.clock.advance(200)
    assert.equal(run.taken.has('delayOffset.json'), true)
  })

  it('do not replace those of the next master', async (t) => {
    const run = new Run(t)
    run.onRequest = (code) => {
      if (code === RequestCode.GET_ALL_CONSUMER_OFFSET) run.master = undefined
    }
    await run.clock.advance(2000)
    assert.deepEqual([run.taken.has('topics.json'), run.taken.has('consumerOffset.json')], [true, false])
  })

  it('do not change any more when the slave has stopped', async (t) => {
    const run = new Run(t)
    run.onRequest = () => run.requests.stop()
    await run.clock.advance(2000)
    assert.deepEqual([...run.taken.keys()], [])
  })
})
