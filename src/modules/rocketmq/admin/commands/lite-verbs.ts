import { flag, integer, required, text } from '../../../../admin/option.ts'
import { rowOfBody } from '../../../../admin/output/json-rows.ts'
import { namesOf } from '../../../../admin/output/rows.ts'
import {
  done,
  type Output,
  record,
  table,
  type Verb,
  type VerbContext,
  verb,
} from '../../../../admin/verb.ts'
import { brokerOptions } from '../../../../admin/verbs/selection.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

const requirementText = 'Lite topics require TernMQ 0.12.0 or RocketMQ 5.5.'

const parent = required('topic', 'parent topic')
const group = required('group', 'name of the consumer group')

/**
 * Sends a request to each broker of the parent topic.
 * @returns one row per broker, or a record if there is only one
 */
async function queryEachBroker(
  { cluster }: VerbContext,
  topic: string,
  { code, fields }: { code: number; fields: Readonly<Record<string, string | number | undefined>> },
): Promise<Output> {
  const rows = []
  for (const { address, brokerName } of await cluster.readableBrokersOf(topic))
    rows.push({ broker: brokerName, ...rowOfBody((await cluster.broker(address, code, fields)).body) })
  const [only, ...others] = rows
  return only && others.length === 0 ? record(only) : table(rows)
}

const brokerVerb = verb('lite', 'broker', {
  about: 'show the number of lite topics on brokers',
  options: { ...brokerOptions, detail: flag('add the counts of each topic and group') },
  needs: requirementText,
  mqadmin: {
    name: 'getBrokerLiteInfo',
    flags: { 'b,brokerAddr': 'broker', 'c,cluster': 'cluster', 'd,showDetail': 'detail' },
  },
  async run({ cluster }, input) {
    const rows = []
    for (const { address, brokerName } of await cluster.readableBrokers(input)) {
      const { topicMeta, groupMeta, ...counts } = rowOfBody(
        (await cluster.broker(address, RequestCode.GET_BROKER_LITE_INFO)).body,
      )
      rows.push({ broker: brokerName, ...counts, ...(input.detail && { topicMeta, groupMeta }) })
    }
    return table(rows)
  },
})

const parentVerb = verb('lite', 'parent', {
  about: 'show the number of lite topics of a parent topic, and their groups',
  options: { parent },
  positional: ['parent'],
  needs: requirementText,
  mqadmin: { name: 'getParentTopicInfo', flags: { 'p,parentTopic': 'parent' } },
  run: (context, input) =>
    queryEachBroker(context, input.parent, {
      code: RequestCode.GET_PARENT_TOPIC_INFO,
      fields: { topic: input.parent },
    }),
})

const topicVerb = verb('lite', 'topic', {
  about: 'show the subscribers and offsets of a lite topic',
  options: { parent, topic: required('topic', 'lite topic') },
  positional: ['parent', 'topic'],
  needs: requirementText,
  mqadmin: {
    name: 'getLiteTopicInfo',
    flags: { 'p,parentTopic': 'parent', 'l,liteTopic': 'topic', 's,showClientId': '' },
  },
  run: (context, input) =>
    queryEachBroker(context, input.parent, {
      code: RequestCode.GET_LITE_TOPIC_INFO,
      fields: { parentTopic: input.parent, liteTopic: input.topic },
    }),
})

const clientVerb = verb('lite', 'client', {
  about: 'list the lite topics of a client',
  options: {
    parent,
    group,
    client: required('clientId', 'id of the client'),
    max: integer(1000, { min: 1, max: 1_000_000 }, 'maximum number of lite topics'),
  },
  positional: ['parent', 'group', 'client'],
  needs: requirementText,
  mqadmin: {
    name: 'getLiteClientInfo',
    flags: { 'p,parentTopic': 'parent', 'g,group': 'group', 'c,clientId': 'client', 's,showDetail': '' },
  },
  run: (context, input) =>
    queryEachBroker(context, input.parent, {
      code: RequestCode.GET_LITE_CLIENT_INFO,
      fields: { parentTopic: input.parent, group: input.group, clientId: input.client, maxCount: input.max },
    }),
})

const groupVerb = verb('lite', 'group', {
  about: 'show the lag of a group in lite topics',
  options: {
    parent,
    group,
    topic: text('topic', 'only this lite topic'),
    top: integer(20, { min: 1, max: 10_000 }, 'number of lite topics, those with the largest lag'),
  },
  positional: ['parent', 'group'],
  needs: requirementText,
  mqadmin: {
    name: 'getLiteGroupInfo',
    flags: { 'p,parentTopic': 'parent', 'g,group': 'group', 'l,liteTopic': 'topic', 'k,topK': 'top' },
  },
  run: (context, input) =>
    queryEachBroker(context, input.parent, {
      code: RequestCode.GET_LITE_GROUP_INFO,
      fields: { group: input.group, liteTopic: input.topic, topK: input.top },
    }),
})

const dispatchVerb = verb('lite', 'dispatch', {
  about: 'notify the clients of a group again about lite topics with messages',
  options: { parent, group, client: text('clientId', 'only this client'), broker: brokerOptions.broker },
  positional: ['parent', 'group'],
  needs: requirementText,
  mqadmin: {
    name: 'triggerLiteDispatch',
    flags: {
      'p,parentTopic': 'parent',
      'g,group': 'group',
      'c,clientId': 'client',
      'b,brokerName': 'broker',
    },
  },
  async run({ cluster }, input) {
    const all = await cluster.mastersOf(input.parent)
    const meant = all.filter(({ brokerName }) => input.broker === undefined || input.broker === brokerName)
    for (const { address } of meant) {
      const fields = { group: input.group, clientId: input.client }
      await cluster.broker(address, RequestCode.TRIGGER_LITE_DISPATCH, fields)
    }
    return done(`Notified the clients of ${input.group} on ${namesOf(meant)}.`)
  },
})

export const liteVerbs: readonly Verb[] = [
  brokerVerb,
  parentVerb,
  topicVerb,
  clientVerb,
  groupVerb,
  dispatchVerb,
]
