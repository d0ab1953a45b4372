import { checkRuleFilter } from '../../../../auth/mqtt-filter.ts'
import { policyText } from '../../../../auth/policy.ts'
import type { Verdict } from '../../../../auth/principal.ts'
import { MqError } from '../../../../base/errors.ts'
import { wordOf } from '../../../../base/written/values.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { requestedPage } from '../../../amqp/admin/requests/vhost-page.ts'
import { jsonHandlers, roleCheck } from '../../../contract/admin-handlers.ts'
import type { AdminParts, PermissionTest } from '../../../contract/management.ts'
import { checkEditable, checkImport } from '../../model/devices/device-files.ts'
import { DeviceGate } from '../../model/devices/device-gate.ts'
import { deviceHashOf } from '../../model/devices/device-hash.ts'
import type { DevicePermit } from '../../model/devices/device-permit.ts'
import {
  checkDeviceUser,
  type DeviceAction,
  PATTERNS_SECTION,
  RULE_ACCESSES,
  ruleLine,
  rulesIn,
  sectionOf,
} from '../../model/devices/device-rules.ts'
import { type DeviceSettings, deviceSettingsIn } from '../../model/devices/device-settings.ts'
import type { DeviceTable } from '../../model/devices/device-tables.ts'
import { DEVICE_FILES, type DeviceFileKind, readingDeviceFile } from '../../model/devices/mosquitto-files.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import { deviceCalls } from '../calls.ts'

type RequestName = keyof typeof deviceCalls
type DeviceHandlerParts = Omit<AdminParts, 'senders'>

const EDITED_FILE_BY_REQUEST: Readonly<Partial<Record<RequestName, DeviceFileKind>>> = {
  TERN_SET_DEVICE_PASSWORD: 'passwords',
  TERN_DELETE_DEVICE_USER: 'passwords',
  TERN_ADD_DEVICE_RULE: 'rules',
  TERN_DELETE_DEVICE_RULE: 'rules',
}

const operations: Readonly<
  Record<RequestName, (request: Request, parts: DeviceHandlerParts) => object | Promise<object>>
> = {
  TERN_LIST_DEVICE_USERS: (request, { broker }) =>
    requestedPage(broker, request, {
      items: broker.feature(mqttModel).devices.passwords.names(),
      nameOf: (username) => username,
      isVisible: () => true,
      rowOf: (username) => ({
        username,
        rules: rulesIn(broker.feature(mqttModel).devices.rules.get(sectionOf(username))).length,
      }),
    }),

  async TERN_SET_DEVICE_PASSWORD(request, { broker }) {
    const { host } = broker
    const { devices } = broker.feature(mqttModel)
    const [user, password] = [userOf(request), request.text('password')]
    if (password === '') throw new MqError('invalidParameter', 'the password is empty')
    const hash = deviceHashOf(password, host.random)
    await devices.passwords.change(user, () => hash)
    return {}
  },

  async TERN_DELETE_DEVICE_USER(request, { broker }) {
    const { devices } = broker.feature(mqttModel)
    return { isMissing: !(await devices.passwords.change(userOf(request), () => undefined)) }
  },

  TERN_LIST_DEVICE_RULES: (request, { broker }) =>
    requestedPage(broker, request, {
      items: ruleRows(broker.feature(mqttModel).devices.rules),
      nameOf: ({ clients, filter }) => `${clients} ${filter}`,
      isVisible: () => true,
      rowOf: (row) => row,
    }),

  async TERN_ADD_DEVICE_RULE(request, { broker }) {
    const { devices } = broker.feature(mqttModel)
    const { line, section } = ruleOf(request)
    if (!devices.rules.isInForce && request.optionalText('enforce') !== 'true')
      throw new MqError(
        'invalidParameter',
        'after the first rule, MQTT clients may do only what a rule allows. Confirm that with --enforce',
      )
    await devices.rules.change(section, (text) => [...new Set(text?.split('\n')).add(line)].join('\n'))
    return {}
  },

  async TERN_DELETE_DEVICE_RULE(request, { broker }) {
    const { devices } = broker.feature(mqttModel)
    const { line, section } = ruleOf(request)
    const without = (text = ''): string | undefined =>
      text
        .split('\n')
        .filter((each) => each !== line)
        .join('\n') || undefined
    return { isMissing: !(await devices.rules.change(section, without)) }
  },

  TERN_TEST_DEVICE(request, parts) {
    const [user = '', clientId = ''] = [request.optionalText('username'), request.optionalText('clientId')]
    const permit = gateOf(parts).permitOf(user, clientId)
    return (['read', 'write'] as const).map((action) => ({
      action,
      ...verdictOf(parts, permit, action, request.text('topicName')),
    }))
  },

  TERN_IMPORT_DEVICES(request, { broker, management }) {
    const { host } = broker
    const { devices } = broker.feature(mqttModel)
    const [kind, prunes] = [
      requireEnumField(request, 'kind', DEVICE_FILES),
      request.optionalText('prune') === 'true',
    ]
    const file = { path: kind, content: Buffer.from(request.body), kind: 'invalidParameter' } as const
    const stamp = checkImport(host.disk, settingsOf(management), kind, file.content)
    return devices.run(async (runner) => {
      const { entries } = await runner.run(readingDeviceFile(kind, file))
      return devices[kind].import(entries, {
        prunes: prunes || stamp !== undefined,
        fileStamp: stamp,
        reach: 'all',
      })
    })
  },
}

export function deviceHandlers(parts: DeviceHandlerParts): HandlersByCode {
  const checkSender = roleCheck(({ peer }) => parts.management.config.mayChange(peer), 'devices')
  return jsonHandlers(parts.broker, deviceCalls, (name, request) => {
    checkSender(request)
    const edited = EDITED_FILE_BY_REQUEST[name]
    if (edited) checkEditable(settingsOf(parts.management), edited)
    return operations[name](request, parts)
  })
}

/** Decides about an MQTT topic for `acl test`. */
export function mqttVerdict(
  parts: DeviceHandlerParts,
  { action, ip, resource, loginKey }: PermissionTest,
): Verdict | undefined {
  if (resource.type !== 'Mqtt') return undefined
  if (action !== 'Pub' && action !== 'Sub')
    throw new MqError('invalidParameter', 'MQTT topics have the actions Pub and Sub')
  const permit = gateOf(parts).permitOf(loginKey, '', { address: '', ip })
  return verdictOf(parts, permit, action === 'Pub' ? 'write' : 'read', resource.name)
}

function gateOf({ access, broker, management }: DeviceHandlerParts): DeviceGate {
  return new DeviceGate({
    access,
    accounts: management.hostAccounts,
    broker,
    settings: settingsOf(management),
  })
}

function verdictOf(
  { broker }: DeviceHandlerParts,
  permit: DevicePermit,
  action: DeviceAction,
  topic: string,
): Verdict {
  if (!permit.isValid) return { isAllowed: false, reason: 'this client cannot log in' }
  const reason = reasonOf(permit, action, topic)
  if (!permit.may(action, topic)) return { isAllowed: false, reason }
  const { bridge } = broker.feature(mqttModel).sessions
  const named = bridge?.topicNamedBy(topic)
  const used = action === 'read' ? named : bridge?.topicFor(topic, permit)
  const refusal = used && permit.topicRefusal(used.name, action === 'read' ? 'Sub' : 'Pub')
  if (refusal && bridge?.bypasses(permit, used.name, action === 'read' ? 'Sub' : 'Pub'))
    return { isAllowed: true, reason: `${reason}; without the topic ${used.name}, for which it ${refusal}` }
  if (refusal) return { isAllowed: false, reason: refusal }
  const note = named && !used ? `; does not reach topic ${named.name}: see mqttTopicMappings` : ''
  return { isAllowed: true, reason: reason + note }
}

function reasonOf(permit: DevicePermit, action: DeviceAction, topic: string): string {
  const [rule, policy] = [permit.ruleFor(action, topic), permit.policyFor(action, topic)]
  if (policy && rule?.access !== 'deny') return policyText(policy.type, policy.entry)
  return rule ? ruleLine(rule) : 'no rule applies'
}

function settingsOf({ config }: DeviceHandlerParts['management']): DeviceSettings {
  return deviceSettingsIn(config.properties())
}

function* ruleRows(rules: DeviceTable): Iterable<{ clients: string; filter: string }> {
  for (const clients of rules.names())
    for (const rule of rulesIn(rules.get(clients))) yield { clients, ...rule }
}

function ruleOf(request: Request): { section: string; line: string } {
  const clients = requireEnumField(request, 'clients', [PATTERNS_SECTION, 'anonymous', 'user'])
  const section = clients === 'user' ? sectionOf(userOf(request)) : clients
  const filter = request.text('filter')
  checkRuleFilter(filter)
  const line = ruleLine({ access: requireEnumField(request, 'access', RULE_ACCESSES), filter })
  return { section, line }
}

function userOf(request: Request): string {
  const user = request.text('username')
  checkDeviceUser(user)
  return user
}

function requireEnumField<Word extends string>(
  request: Request,
  field: string,
  words: readonly Word[],
): Word {
  const word = wordOf(request.text(field), words)
  if (word === undefined) throw new MqError('invalidParameter', `${field} must be one of ${words.join(', ')}`)
  return word
}
