import type { BrokerChoice, Cluster, Fields } from '../../../../admin/cluster/cluster.ts'
import { deletion } from '../../../../admin/deletion.ts'
import { flag, type InputOf, optionalOneOf, required, text } from '../../../../admin/option.ts'
import { givenPassword, typedPassword } from '../../../../admin/password.ts'
import { done, NothingDeletedError, type Row, table, type Verb, verb } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { listOptions, pageTable } from '../../../amqp/admin/commands/vhost-rows.ts'
import { PATTERNS_SECTION, RULE_ACCESSES, sectionOf } from '../../model/devices/device-rules.ts'
import { deviceCalls } from '../calls.ts'
import { brokerOptions, changeDevices, queryDevices, versionRequirement } from './device-calls.ts'
import { deviceImport } from './device-import.ts'

const usernameOption = required('name', 'name of the device user')

const ruleOptions = {
  access: { ...optionalOneOf(RULE_ACCESSES, 'what the rule allows'), isRequired: true },
  filter: required('filter', 'MQTT topics, with + and #'),
  username: text('name', 'the rule is for this user'),
  anonymous: flag('the rule is for clients without a user'),
  all: flag('the rule is a pattern for all clients: %u is the user name, and %c the client id'),
  ...brokerOptions,
}

const usersVerb = verb('device', 'users', {
  about: 'list the device users',
  empty: 'No device users were found.',
  needs: versionRequirement,
  options: { ...listOptions, ...brokerOptions },
  run: async (context, input) =>
    pageTable(await queryDevices(context, deviceCalls.TERN_LIST_DEVICE_USERS, input), input, {
      shown: ['username', 'rules'],
      spare: [],
    }),
})

const setPassword = verb('device', 'set-password', {
  about: 'create a device user, or change its password',
  needs: versionRequirement,
  positional: ['username'],
  options: {
    username: usernameOption,
    password: text('text', 'the password (default: ask for it)'),
    passwordFile: text('file', 'read the password from this file, or with - from standard input'),
    ...brokerOptions,
  },
  async run(context, { passwordFile, ...input }) {
    const password =
      (await givenPassword(context, { ...input, passwordFile })) ?? (await typedPassword(context))
    if (password === undefined)
      throw new MqError('invalidParameter', 'Missing password: give --password-file or --password.')
    await changeDevices(context, deviceCalls.TERN_SET_DEVICE_PASSWORD, { ...input, password })
    if (await isBrokerUser(context.cluster, input.username))
      context.warn(
        `${input.username} is also a user of the other protocols. MQTT now accepts only the device's password for this name`,
      )
    return done(`The password of device user ${input.username} was set.`)
  },
})

const deleteUser = deletion('device', 'delete-user', {
  about: 'delete a device user; its rules and sessions stay',
  needs: versionRequirement,
  positional: ['username'],
  options: { username: usernameOption, ...brokerOptions },
  destroys: (input) => input.username,
  effect: (input) => `This deletes device user ${input.username}, and closes its connections.`,
  async run(context, input) {
    if (await changeDevices(context, deviceCalls.TERN_DELETE_DEVICE_USER, input))
      return done(`Device user ${input.username} was deleted.`)
    throw new NothingDeletedError('notFound', `Device user ${input.username} does not exist.`)
  },
})

const rulesVerb = verb('device', 'rules', {
  about: 'list the rules for MQTT topics',
  empty: 'No rules were found.',
  api: { changes: false, rows: 'DeviceRule', record: 'ListSize' },
  mcp: { about: 'The rules that allow or deny MQTT topics to devices.', paging: 'own' },
  needs: versionRequirement,
  options: { ...listOptions, ...brokerOptions },
  run: async (context, input) =>
    pageTable(await queryDevices(context, deviceCalls.TERN_LIST_DEVICE_RULES, input), input, {
      shown: ['clients', 'access', 'filter'],
      spare: [],
    }),
})

const addRule = verb('device', 'add-rule', {
  about: 'allow or deny MQTT topics',
  api: { changes: true, record: 'DeviceRule' },
  mcp: { about: 'Allows or denies MQTT topics to a device, or to all clients.' },
  needs: versionRequirement,
  positional: ['access', 'filter'],
  options: { ...ruleOptions, enforce: flag('confirm the first rule, which refuses all that no rule allows') },
  async run(context, input) {
    if (!input.all && /%[uc]/.test(input.filter)) context.warn('%u and %c are replaced only with --all')
    if (input.all && input.access !== 'deny' && /^[\w-]+%[uc]\w/.test(input.filter))
      context.warn(
        '%u and %c are replaced in this rule. If its first level is a Kafka topic, write that with dots',
      )
    await changeDevices(context, deviceCalls.TERN_ADD_DEVICE_RULE, ruleFields(input))
    return done('The rule was added.', ruleRowOf(input))
  },
})

const deleteRule = deletion('device', 'delete-rule', {
  about: 'delete a rule for MQTT topics',
  api: { changes: true, record: 'DeviceRule' },
  mcp: { about: 'Deletes a rule for MQTT topics.' },
  needs: versionRequirement,
  positional: ['access', 'filter'],
  options: ruleOptions,
  async run(context, input) {
    if (await changeDevices(context, deviceCalls.TERN_DELETE_DEVICE_RULE, ruleFields(input)))
      return done('The rule was deleted.', ruleRowOf(input))
    throw new NothingDeletedError('notFound', `The rule "${input.access} ${input.filter}" does not exist.`)
  },
})

const testVerb = verb('device', 'test', {
  about: 'show whether an MQTT client may read and write a topic, and by which rule',
  needs: versionRequirement,
  positional: ['topicName'],
  options: {
    topicName: required('name', 'an MQTT topic'),
    username: text('name', 'user of the client (default: none)'),
    clientId: text('id', 'its client id'),
    ...brokerOptions,
  },
  run: async (context, input) => table(await queryDevices(context, deviceCalls.TERN_TEST_DEVICE, input)),
})

function ruleFields({ all, anonymous, ...fields }: InputOf<typeof ruleOptions>): BrokerChoice & Fields {
  const chosen = Object.entries({ all, anonymous, user: fields.username }).filter(([, value]) => value)
  if (chosen.length === 1) return { ...fields, clients: chosen[0]?.[0] }
  throw new MqError('invalidParameter', 'Give exactly one of --username, --anonymous and --all.')
}

function ruleRowOf({ access, all, filter, username = '' }: InputOf<typeof ruleOptions>): Row {
  return { clients: all ? PATTERNS_SECTION : sectionOf(username), access, filter }
}

export const deviceVerbs: readonly Verb[] = [
  deviceImport,
  usersVerb,
  setPassword,
  deleteUser,
  rulesVerb,
  addRule,
  deleteRule,
  testVerb,
]

/** False also if the broker has no such users, or does not show them. */
async function isBrokerUser(cluster: Cluster, username: string): Promise<boolean> {
  try {
    const { address } = await cluster.firstMaster({})
    return (await cluster.broker(address, RequestCode.AUTH_LIST_USER, { filter: username })).body.includes(
      `"username":${JSON.stringify(username)}`,
    )
  } catch (error) {
    if (error instanceof ClientError) return false
    throw error
  }
}
