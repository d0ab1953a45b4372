import { isMessagingType, parseResourcePattern, storedPatternText } from '../../auth/resource.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { mergeListsOfServers, type Server } from '../cluster/ask-all.ts'
import { namesrvsWithUsers } from '../cluster/namesrv-users.ts'
import { oneOf, required, text } from '../option.ts'
import { givenPassword } from '../password.ts'
import { table, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const actions = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List'] as const

export const aclTestVerb: Verb = verb('acl', 'test', {
  about: 'ask brokers and NameServers whether a user may do something, and which policy decides',
  needs: 'Only TernMQ brokers have this. With RocketMQ, read the policies: ternmq acl list',
  options: {
    user: required(
      'name',
      'name of a user, or access key of an account of plain_acl.yml. With --token-file: any text',
    ),
    resource: required(
      'resource',
      'a single resource: Topic:name, Group:name, Cluster:name, Queue:name, Exchange:name or Mqtt:name',
    ),
    action: { ...oneOf('Pub', actions, 'what the user does'), isRequired: true, fallback: undefined },
    tokenFile: text('file', 'test the holder of the token in this file, or with - on standard input'),
    sourceIp: text('ip', 'address from which the user connects (default: yours)'),
    ...brokerOptions,
  },
  positional: ['user', 'resource', 'action'],
  api: { changes: false, rows: 'PermissionTest', without: ['tokenFile'] },
  mcp: {
    about: 'Shows whether a user may do an action on a resource, and which policy decides that.',
    paging: 'skip',
  },
  async run(context, { action, resource, sourceIp, tokenFile, user, ...chosen }) {
    const { cluster } = context
    const token = await givenPassword(context, { password: undefined, passwordFile: tokenFile })
    // Translate the resource to its stored name, as the Kafka gateway does.
    const pattern = parseResourcePattern(resource)
    const stored = storedPatternText(pattern)
    const fields = { username: user.replace(/^User:/, ''), resource: stored, action, sourceIp }
    const ask = async ({ address }: Server): Promise<JsonFields[]> => {
      const { body } = await cluster.broker(
        address,
        RequestCode.TERN_TEST_PERMISSION,
        fields,
        Buffer.from(token?.trim() ?? ''),
      )
      return [JsonFields.ofBody(body, 'result of the test')]
    }
    const brokers = await cluster.readableBrokers(chosen)
    const leaveOut = (name: string, { message }: Error): void =>
      context.warn(`${name} is left out: ${message}`)
    const namesrvs =
      chosen.broker === undefined && !isMessagingType(pattern.type)
        ? await namesrvsWithUsers(cluster, leaveOut)
        : []
    const found = await mergeListsOfServers(context, brokers, ask, namesrvs)
    const rows = found.map(({ item, server }) => ({
      broker: server.brokerName,
      isAllowed: item.flag('isAllowed'),
      reason: item.text('reason'),
      policy: item.optionalText('policy'),
      sourceIp: item.text('sourceIp'),
    }))
    return { ...table(rows), isProse: true, spare: ['sourceIp'] }
  },
})
