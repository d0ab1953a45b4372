import { MqError, messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import { encodeMessageRequestMode } from '../../protocol/body/message-request-mode.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type FastJson, readFastJson } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { dlqTopicOf, retryTopicOf } from '../../protocol/model/names.ts'
import { readBackoff } from '../../protocol/model/retry-backoff.ts'
import {
  encodeSubscriptionGroupConfig,
  encodeSubscriptionGroupList,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { groupAt, groupsOfBroker } from '../cluster/broker-tables.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../cluster/cluster.ts'
import { checkInParts, mapConcurrently, putInParts } from '../cluster/many-requests.ts'
import { ScopedCluster } from '../cluster/scoped-cluster.ts'
import { deletion } from '../deletion.ts'
import { assertGroupExists, groupExists, progressOf } from '../groups/group-progress.ts'
import {
  flag,
  integer,
  listOption,
  oneOf,
  optionalBoolean,
  optionalInteger,
  required,
  text,
} from '../option.ts'
import { rowOfBody } from '../output/json-rows.ts'
import { countText, namesOf } from '../output/rows.ts'
import { groupLosses } from '../reports/losses.ts'
import { mastersWithTopic } from '../topics/missing-topic.ts'
import { done, NothingDeletedError, record, table, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const RETRY_COUNT_RANGE = { min: -1, max: 1_000_000 }
const RETRY_POLICY_FIELDS = ['customizedRetryPolicy', 'exponentialRetryPolicy']
const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const

const createVerb = verb('group', 'create', {
  about: 'create or change a consumer group',
  options: {
    group: required('group', 'name of the group'),
    ...brokerOptions,
    enable: optionalBoolean('whether the group may consume'),
    broadcast: optionalBoolean('whether broadcast consumption is allowed'),
    fromMin: optionalBoolean('whether consuming may start at the beginning of queues'),
    orderly: optionalBoolean('whether messages are consumed in order'),
    retryQueues: optionalInteger({ min: 0, max: 1024 }, 'queues of the retry topic'),
    retryMax: optionalInteger(RETRY_COUNT_RANGE, 'retries before a message becomes a dead letter'),
    brokerId: optionalInteger({ min: 0, max: 1_000_000 }, 'id of the broker to read from'),
    slowBrokerId: optionalInteger(
      { min: 0, max: 1_000_000 },
      'id of the broker to read from while the group is far behind',
    ),
    notify: optionalBoolean('whether members are notified when others connect or disconnect'),
    retryPolicy: text('json', 'delays of retries, in the RocketMQ format: {"type":"EXPONENTIAL"}'),
    attributes: listOption(',', 'attributes', 'attributes, such as +priority.factor=10,-another'),
  },
  positional: ['group'],
  mqadmin: {
    name: 'updateSubGroup',
    flags: {
      'g,groupName': 'group',
      ...brokerFlags,
      's,consumeEnable': 'enable',
      'm,consumeFromMinEnable': 'fromMin',
      'd,consumeBroadcastEnable': 'broadcast',
      'o,consumeMessageOrderly': 'orderly',
      'q,retryQueueNums': 'retryQueues',
      'r,retryMaxTimes': 'retryMax',
      'i,brokerId': 'brokerId',
      'w,whichBrokerWhenConsumeSlowly': 'slowBrokerId',
      'a,notifyConsumerIdsChanged': 'notify',
      'p,groupRetryPolicy': 'retryPolicy',
      attributes: 'attributes',
    },
  },
  api: { changes: true, record: 'ChangedGroup', present: { words: 'group config' } },
  mcp: { about: 'Creates a consumer group, or changes its settings. Settings that you leave out stay.' },
  async run(context, input) {
    const cluster = new ScopedCluster(context, input)
    const masters = await cluster.masters(input)
    let isNew = false
    for (const master of masters) {
      if (cluster.hasReached(master)) continue
      const { address } = master
      const known = await groupAt(cluster, address, input.group, { isHiddenAbsent: true })
      isNew ||= known === undefined
      const config: SubscriptionGroupConfig = {
        ...(known ?? subscriptionGroupConfig(input.group)),
        // Send no attributes: a request lists changes of attributes, not their current values.
        attributes: new Map(),
        ...booleanSetting('consumeEnable', input.enable),
        ...booleanSetting('consumeBroadcastEnable', input.broadcast),
        ...booleanSetting('consumeFromMinEnable', input.fromMin),
        ...booleanSetting('consumeMessageOrderly', input.orderly),
        ...booleanSetting('notifyConsumerIdsChangedEnable', input.notify),
        ...(input.retryQueues !== undefined && { retryQueueNums: input.retryQueues }),
        ...(input.retryMax !== undefined && { retryMaxTimes: input.retryMax }),
        ...(input.brokerId !== undefined && { brokerId: input.brokerId }),
        ...(input.slowBrokerId !== undefined && { whichBrokerWhenConsumeSlowly: input.slowBrokerId }),
      }
      const body = withPolicy(encodeSubscriptionGroupConfig(config), input)
      await cluster.broker(address, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, body)
    }
    const places = cluster.changedGroups(masters)
    return done(`${isNew ? 'Created' : 'Changed'} group ${input.group} on ${namesOf(places)}.`, {
      group: input.group,
      brokers: places.length,
    })
  },
})

const createManyVerb = verb('group', 'create-many', {
  about: 'create or change the groups in a JSON file',
  options: {
    file: required(
      'file',
      'JSON list with the RocketMQ keys: groupName, consumeEnable, retryMaxTimes and more (docs/reference/files.md)',
    ),
    ...brokerOptions,
  },
  positional: ['file'],
  mqadmin: { name: 'updateSubGroupList', flags: { 'f,filename': 'file', ...brokerFlags } },
  async run(context, input) {
    const cluster = new ScopedCluster(context, input)
    // Import the parser lazily, because loading it takes longer than most commands.
    const { readGroupList } = await import('../cluster-file/config-lists.ts')
    const configsFor = readGroupList(context.readFile(input.file))
    const count = configsFor(new Map()).length
    const masters = await cluster.masters(input)
    const encode = encodeSubscriptionGroupList
    const plans = await mapConcurrently(masters, async ({ address }) => {
      const configs = configsFor(await groupsOfBroker(cluster, address))
      const isChecked = await checkInParts(configs, encode, (body) =>
        cluster.broker(address, RequestCode.TERN_CHECK_GROUP_LIST, {}, body),
      )
      return { address, configs, isChecked }
    })
    const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
    for (const { address, configs, isChecked } of plans)
      await putInParts(configs, encode, (part) => cluster.broker(address, code, {}, encode(part)), isChecked)
    return done(
      `${countText(count, 'group')} created or changed on ${namesOf(cluster.changedGroups(masters))}.`,
      {
        groups: count,
      },
    )
  },
})

function deletionText({ group, offsets }: { readonly group: string; readonly offsets: boolean }): string {
  return `This deletes group ${group}, ${offsets ? 'its offsets, ' : ''}its retries and its dead letters.`
}

const deleteVerb = deletion('group', 'delete', {
  about: 'delete a consumer group with its retry and dead-letter topics',
  options: {
    group: required('group', 'name of the group'),
    ...brokerOptions,
    offsets: flag('delete its committed offsets too'),
  },
  positional: ['group'],
  destroys: ({ group }) => group,
  effect: deletionText,
  question: (context, input) => groupLosses(context, input, deletionText(input)),
  mqadmin: {
    name: 'deleteSubGroup',
    flags: { 'g,groupName': 'group', ...brokerFlags, 'r,removeOffset': 'offsets' },
  },
  api: { changes: true, record: 'ChangedGroup', present: { words: 'group summary' } },
  mcp: { about: 'Deletes a consumer group with its retries and dead letters. This cannot be undone.' },
  async run(context, input) {
    const { cluster, warn } = context
    const { group, offsets } = input
    const masters = await cluster.masters(input)
    const isKnown = await groupExists(cluster, group, input)
    const hasOffsets = offsets && !isKnown && (await progressOf(cluster, group, input)).rows.length > 0
    // Delete even an unknown group: brokers may still have its offsets and its retry and dead-letter topics.
    const notes = await deleteGroup(new ScopedCluster(context, input), group, masters, offsets)
    if (!isKnown && !hasOffsets) {
      for (const note of notes) warn(note)
      const atSlaves = offsets
        ? '. If a slave that is down has offsets of it, they are dropped when it returns'
        : ''
      const message = `group ${group} does not exist on ${namesOf(masters)}${atSlaves}`
      throw new NothingDeletedError('groupNotExist', message)
    }
    const deleted = `Deleted group ${group}${offsets ? ' and its offsets' : ''} on ${namesOf(masters)}.`
    return done([deleted, ...notes], {
      group,
      brokers: masters.length,
      ...(notes.length > 0 && { notes: notes.join('; ') }),
    })
  },
})

const config = verb('group', 'config', {
  about: 'show the settings of a group on each broker',
  options: { group: required('group', 'name of the group'), ...brokerOptions },
  positional: ['group'],
  mqadmin: { name: 'getConsumerConfig', flags: { 'g,groupName': 'group' } },
  api: { changes: false, rows: 'GroupConfig' },
  mcp: {
    about: 'The settings of one group on each broker, such as whether it may consume, and its retries.',
    paging: 'skip',
  },
  async run(context, input) {
    const { cluster } = context
    const { items: rows, failure } = await listOfAll(
      context,
      await cluster.readableBrokers(input),
      async ({ address, brokerName }) => {
        const known = await groupAt(cluster, address, input.group)
        if (!known) return []
        const {
          consumeEnable,
          consumeBroadcastEnable,
          consumeMessageOrderly,
          retryQueueNums,
          retryMaxTimes,
        } = known
        return [
          {
            broker: brokerName,
            consumeEnable,
            consumeBroadcastEnable,
            consumeMessageOrderly,
            retryQueueNums,
            retryMaxTimes,
            brokerId: known.brokerId,
            slowBrokerId: known.whichBrokerWhenConsumeSlowly,
            notify: known.notifyConsumerIdsChangedEnable,
          },
        ]
      },
    )
    if (failure !== undefined) return { ...table(rows), failure }
    if (rows.length === 0)
      throw new ClientError('groupNotExist', `group ${input.group} does not exist on these brokers`)
    return table(rows)
  },
})

const consumeModeVerb = verb('group', 'mode', {
  about: 'choose how a group consumes a topic: pull or pop',
  options: {
    group: required('group', 'name of the group'),
    topic: required('topic', 'name of the topic'),
    mode: oneOf('PULL', ['PULL', 'POP'], 'how the group consumes'),
    shareQueues: integer(0, { min: -1, max: 65_536 }, 'with POP: queues per member'),
    ...brokerOptions,
  },
  positional: ['group', 'topic', 'mode'],
  mqadmin: {
    name: 'setConsumeMode',
    flags: {
      'g,groupName': 'group',
      't,topicName': 'topic',
      'm,mode': 'mode',
      'q,popShareQueueNum': 'shareQueues',
      ...brokerFlags,
    },
  },
  async run({ cluster }, input) {
    const { group, topic, mode: chosen, shareQueues } = input
    const masters = await mastersWithTopic(cluster, input)
    const setting = { topic, consumerGroup: group, mode: chosen, popShareQueueNum: shareQueues }
    for (const { address } of masters)
      await cluster.broker(
        address,
        RequestCode.SET_MESSAGE_REQUEST_MODE,
        {},
        encodeMessageRequestMode(setting),
      )
    return done(`Group ${group} now consumes ${topic} by ${chosen} on ${namesOf(masters)}.`)
  },
})

const readableVerb = verb('group', 'readable', {
  about: 'show or change whether a group may read a topic',
  options: {
    group: required('group', 'name of the group'),
    topic: required('topic', 'name of the topic'),
    readable: optionalBoolean('new value'),
    ...brokerOptions,
  },
  positional: ['group', 'topic'],
  api: {
    changes: true,
    record: 'GroupReadable',
    changesWith: 'readable',
    does: 'change whether a group may read a topic',
  },
  mcp: { about: 'Allows or forbids a group to read a topic.' },
  async run(context, input) {
    const cluster = new ScopedCluster(context, input)
    const { group, topic, readable } = input
    const masters = await mastersWithTopic(cluster, input)
    await assertGroupExists(cluster, group, input)
    const fields = { group, topic, readable }
    const answers: Buffer[] = []
    for (const { address } of masters)
      answers.push((await cluster.broker(address, RequestCode.UPDATE_AND_GET_GROUP_FORBIDDEN, fields)).body)
    return record(rowOfBody(answers[0] as Buffer))
  },
})

export const groupVerbs: readonly Verb[] = [
  ...[createVerb, createManyVerb, deleteVerb, config, consumeModeVerb, readableVerb],
]

/**
 * Deletes a group with its retry topic and its dead letters.
 * @returns notes for the user
 */
export async function deleteGroup(
  cluster: Cluster,
  group: string,
  masters: readonly BrokerAddress[],
  cleanOffset = true,
): Promise<string[]> {
  const topics = [retryTopicOf(group), dlqTopicOf(group)]
  const kept: string[] = []
  for (const { address } of masters) {
    await cluster.broker(address, RequestCode.DELETE_SUBSCRIPTIONGROUP, { groupName: group, cleanOffset })
    for (const topic of topics)
      await cluster.broker(address, RequestCode.DELETE_TOPIC_IN_BROKER, { topic }).catch((error: unknown) => {
        // Deleting the dead-letter topic needs another permission. The group is already gone, so only report a denial.
        if (!isForbidden(error)) throw error
        kept.push(`Topic ${topic} was left out: ${error.message}`)
      })
  }
  if (kept.length > 0) return kept
  // Delete the routes per cluster, because another cluster may have a group with this name.
  const names = [...new Set(masters.map((master) => master.cluster || undefined))]
  const routes = names.flatMap((clusterName) => topics.map((topic) => ({ topic, clusterName })))
  return cluster.cleanNamesrvs(routes.map((fields) => [RequestCode.DELETE_TOPIC_IN_NAMESRV, fields]))
}

/**
 * Adds a retry policy and attribute changes to a group's settings. Brokers validate the attributes.
 * @throws MqError invalidParameter if the policy is not valid JSON
 */
function withPolicy(
  config: Buffer,
  { retryPolicy, attributes }: { retryPolicy: string | undefined; attributes: string | undefined },
): Buffer {
  if (retryPolicy === undefined && attributes === undefined) return config
  const fields = JsonFields.ofBody(config, 'group').whole
  return fastJsonBytes({
    ...fields,
    ...(retryPolicy !== undefined && { groupRetryPolicy: parseRetryPolicy(retryPolicy) }),
    ...(attributes !== undefined && { attributes: attributeChanges(attributes) }),
  })
}

/** Validates a retry policy, because a broker would store an invalid one and then use the default delays. */
function checkPolicy(policy: FastJson): void {
  const fields = new JsonFields(policy, 'policy')
  const [customizedRetryPolicy, exponentialRetryPolicy] = RETRY_POLICY_FIELDS.map((name) => fields.raw(name))
  const unknown = Object.keys(policy ?? {}).find(
    (name) => name !== 'type' && !RETRY_POLICY_FIELDS.includes(name),
  )
  if (unknown !== undefined) throw new MqError('invalidParameter', `there is no field ${unknown}`)
  for (const type of ['CUSTOMIZED', 'EXPONENTIAL'] as const)
    readBackoff({ type, customizedRetryPolicy, exponentialRetryPolicy })
}

function parseRetryPolicy(json: string): FastJson {
  try {
    const policy = readFastJson(json)
    checkPolicy(policy)
    return policy
  } catch (cause) {
    const example = '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[1000,10000]}}'
    throw new MqError(
      'invalidParameter',
      `--retry-policy: ${messageOf(cause)}. Use JSON such as ${example}`,
      {
        cause,
      },
    )
  }
}

/** `+name=value` adds an attribute, `-name` removes it (RocketMQ 5.x AttributeParser). */
function attributeChanges(changes: string): Record<string, string> {
  return Object.fromEntries(
    changes.split(',').map((change) => {
      const [name = '', value = ''] = change.split(/=(.*)/s, 2)
      return [name.trim(), value.trim()]
    }),
  )
}

function booleanSetting(
  name: keyof SubscriptionGroupConfig,
  value: string | undefined,
): Partial<SubscriptionGroupConfig> {
  return value === undefined ? {} : { [name]: value === 'true' }
}
