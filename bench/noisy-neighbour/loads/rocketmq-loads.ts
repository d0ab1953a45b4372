import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type Remoting, sendFields } from '../../peer/remoting.ts'
import { ask, type BenchRequest } from '../../turns/bench-client.ts'
import { heartbeat } from '../../turns/loads.ts'
import { putTopics } from '../../turns/tables.ts'
import type { LoadRun, Loads } from '../load-run.ts'
import { amqp, kafka, mqtt, remoting, SMALL, stomp, times } from './clients.ts'

const POPPED = 32
const QUEUES = 8

function askAll(client: Remoting, requests: readonly BenchRequest[]): Promise<unknown> {
  return Promise.all(requests.map((request) => ask(client, request)))
}

async function sendMany(
  run: LoadRun,
  topic: string,
  countMax: number,
  fieldsOf: (n: number) => object,
): Promise<number> {
  const client = await remoting(run)
  await ask(client, putTopics([topic], QUEUES))
  return run.grow('messages', { countMax }, (numbers) =>
    askAll(
      client,
      numbers.map((n) => [
        RequestCode.SEND_MESSAGE_V2,
        { ...sendFields(topic, n % QUEUES), ...fieldsOf(n) },
        SMALL,
      ]),
    ),
  )
}

export const ROCKETMQ_LOADS: Loads = {
  async connections(run) {
    // two processes with the usual limit of open files reach this number
    await run.grow('connections of five protocols', { countMax: 18_000, batch: 250 }, (numbers) =>
      Promise.all(numbers.map((n) => [amqp, mqtt, stomp, kafka, remoting][n % 5]?.(run))),
    )
  },

  async topics(run) {
    const client = await remoting(run)
    const count = await run.grow('topics', { countMax: 500_000 * run.scale }, (numbers) =>
      ask(client, putTopics(numbers.map((n) => `orders-created-${n}`))),
    )
    await run.shrink('deletions', { countMax: Math.min(count, 1000), batch: 100 }, (numbers) =>
      askAll(
        client,
        numbers.map((n) => [RequestCode.DELETE_TOPIC_IN_BROKER, { topic: `orders-created-${n}` }]),
      ),
    )
  },

  async groups(run) {
    const client = await remoting(run)
    await run.grow('groups', { countMax: 500_000 * run.scale }, (numbers) => {
      const groupConfigList = numbers.map((n) => ({ groupName: `billing-service-${n}` }))
      return ask(client, [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, {}, { groupConfigList }])
    })
  },

  async members(run) {
    const tags = times(2000, (n) => `tag-${n}`)
    const subscription = { topic: 'tagged', subString: tags.join('||'), tagsSet: tags, subVersion: 1 }
    await ask(await remoting(run), putTopics(['tagged']))
    await run.grow('members with 2,000 tags', { countMax: 9000, batch: 50 }, (numbers) =>
      Promise.all(
        numbers.map(async (n) =>
          ask(await remoting(run), heartbeat(`member-${n}`, `group-${n}`, subscription)),
        ),
      ),
    )
  },

  async pops(run) {
    const count = await sendMany(run, 'popped', 20_000, () => ({}))
    const client = await remoting(run)
    const pop = {
      topic: 'popped',
      queueId: -1,
      maxMsgNums: POPPED,
      pollTime: 0,
      initMode: 0,
      invisibleTime: 3_600_000,
    }
    // each group takes half of the messages, so that no pop is empty
    await run.grow(
      'unacknowledged messages',
      { countMax: 5_000_000 * run.scale, batch: count / 2 },
      (numbers) => {
        const fields = { ...pop, consumerGroup: `popping-${numbers[0]}`, bornTime: Date.now() }
        return askAll(
          client,
          times(Math.floor(numbers.length / POPPED), () => [RequestCode.POP_MESSAGE, fields]),
        )
      },
    )
  },

  timers: (run) =>
    sendMany(run, 'timed', 2_000_000 * run.scale, (n) => ({
      i: `TIMER_DELIVER_MS\u0001${Date.now() + 600_000 + n}\u0002`,
    })),

  'half-messages': (run) =>
    sendMany(run, 'undecided', 2_000_000 * run.scale, () => ({
      f: 4,
      i: 'TRAN_MSG\u0001true\u0002PGROUP\u0001silent\u0002',
    })),
}
