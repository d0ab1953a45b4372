import type { BrokerAddress, Fields } from '../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../admin/cluster/servers.ts'
import { isUnsupportedRequest } from '../../../admin/cluster/unsupported-request.ts'
import type { ApplyRules, ModuleChange } from '../../../admin/cluster-file/change.ts'
import { PASSWORD_PLACEHOLDER } from '../../../admin/cluster-file/file-changes.ts'
import type { YamlValue } from '../../../admin/formats/yaml/yaml-value.ts'
import type { ClusterContext, ModuleParts } from '../../../admin/verb.ts'
import { checkRuleFilter } from '../../../auth/mqtt-filter.ts'
import { MqError } from '../../../base/errors.ts'
import { groupedBy, pushAll } from '../../../base/lists.ts'
import { allPages } from '../../amqp/admin/commands/all-pages.ts'
import type { VhostPage } from '../../amqp/model/types/vhost-reports.ts'
import {
  checkDeviceUser,
  type DeviceRule,
  PATTERNS_SECTION,
  RULE_ACCESSES,
  ruleLine,
} from '../model/devices/device-rules.ts'
import { deviceCalls } from './calls.ts'
import { brokersToChange, mqttMasters } from './commands/device-calls.ts'

/** A rule with the clients that it applies to: `all`, `anonymous` or `user NAME`. */
type Rule = DeviceRule & { readonly clients: string; readonly entry?: YamlValue }

interface Devices {
  readonly users: readonly string[]
  readonly rules: readonly Rule[]
}

type Send = (code: RequestId, fields: Fields) => () => Promise<unknown>

type DeviceChange = Omit<ModuleChange, 'brokerName'>

export const deviceParts: ModuleParts<'devices' | 'deviceRules'> = {
  keys: ['devices', 'deviceRules'],

  async fetch(context, choice) {
    const [broker] = choice.skipUsers ? [] : await mqttMasters(context, choice)
    const { rules = [], users = [] } = (broker && (await fetchIfUsed(context, broker))) ?? {}
    const { limitsOf, grantsOf } = choice
    const named = limitsOf ?? grantsOf
    const wanted = rules.filter(
      ({ access, clients }) =>
        !named || (access === 'deny' ? limitsOf : grantsOf)?.has(splitAtSpace(clients)[1]),
    )
    const lines = [...groupedBy(wanted, ({ clients }) => clients)].map(([clients, own]) => [
      clients,
      own.map(ruleLine),
    ])
    return {
      ...(users.length > 0 && !named && { devices: Object.fromEntries(users.map((name) => [name, {}])) }),
      ...(lines.length > 0 && { deviceRules: Object.fromEntries(lines) }),
    }
  },

  async plan(context, input, { deviceRules, devices }) {
    const changes: ModuleChange[] = []
    for (const broker of await brokersToChange(context, input)) {
      const { rules, users } = await fetchDevices(context, broker)
      const send: Send = (code, fields) => () => context.cluster.broker(broker.address, code, fields)
      // The rules come first, so that no new device can connect without them.
      const own = [
        ...ruleChanges(deviceRules, rules, input, send),
        ...userChanges(devices, users, input, send),
      ]
      pushAll(
        changes,
        own.map((change) => ({ ...change, brokerName: broker.brokerName })),
      )
    }
    return changes
  },
}

async function fetchDevices({ cluster }: ClusterContext, { address }: BrokerAddress): Promise<Devices> {
  const users = await allPages<VhostPage<{ username: string }>>(
    cluster,
    address,
    deviceCalls.TERN_LIST_DEVICE_USERS,
  )
  const rules = await allPages<VhostPage<Rule>>(cluster, address, deviceCalls.TERN_LIST_DEVICE_RULES)
  return { users: users.items.map(({ username }) => username), rules: rules.items }
}

/** Undefined if the broker knows no devices, or has no MQTT port and does not show them to this user. */
async function fetchIfUsed(context: ClusterContext, broker: BrokerAddress): Promise<Devices | undefined> {
  try {
    return await fetchDevices(context, broker)
  } catch (error) {
    const isHidden = error instanceof MqError && error.kind === 'noPermission'
    if (
      isUnsupportedRequest(error) ||
      (isHidden && !(await context.dialects.protocolsAt(broker.address))?.includes('mqtt'))
    )
      return undefined
    throw error
  }
}

function userChanges(
  part: YamlValue,
  held: readonly string[],
  rules: ApplyRules,
  send: Send,
): DeviceChange[] {
  const [wanted, known] = [part.table(), new Set(held)]
  const puts = [...wanted].flatMap(([name, entry]): DeviceChange[] => {
    entry.check(() => checkDeviceUser(name))
    const password = entry.fields(['password']).password.given?.text()
    const before = known.has(name) ? {} : undefined
    if (!before && !password) throw entry.error('does not exist yet: add a password')
    if (before && !(password && rules.setPasswords)) return []
    const apply = send(deviceCalls.TERN_SET_DEVICE_PASSWORD, { username: name, password })
    const now = { password: PASSWORD_PLACEHOLDER }
    return [{ change: before ? 'change' : 'create', what: 'device', name, before, now, entry, apply }]
  })
  const deletions = (rules.prune && part.given ? held.filter((name) => !wanted.has(name)) : []).map(
    (name): DeviceChange => {
      const apply = send(deviceCalls.TERN_DELETE_DEVICE_USER, { username: name })
      return { change: 'delete', what: 'device', name, before: {}, now: undefined, apply }
    },
  )
  return [...puts, ...deletions]
}

/** The list of some clients replaces their rules. Denials are added first and deleted last. */
function ruleChanges(
  part: YamlValue,
  held: readonly Rule[],
  { prune }: ApplyRules,
  send: Send,
): DeviceChange[] {
  const named = part.table()
  const byName = (rules: readonly Rule[]): Map<string, Rule> =>
    new Map(rules.map((rule) => [`${rule.clients}: ${ruleLine(rule)}`, rule]))
  const wanted = byName([...named].flatMap(([clients, list]) => readRules(clients, list)))
  const known = byName(held.filter(({ clients }) => named.has(clients) || (prune && part.given)))
  const lacking = (rules: Map<string, Rule>, others: Map<string, Rule>): [string, Rule][] =>
    [...rules]
      .filter(([name]) => !others.has(name))
      .sort(([, one], [, other]) => Number(other.access === 'deny') - Number(one.access === 'deny'))
  const changeOf = (
    isNew: boolean,
    [name, { access, clients, entry, filter }]: [string, Rule],
  ): DeviceChange => {
    const [kind, username] = splitAtSpace(clients)
    const code = isNew ? deviceCalls.TERN_ADD_DEVICE_RULE : deviceCalls.TERN_DELETE_DEVICE_RULE
    return {
      ...(isNew
        ? { change: 'create', before: undefined, now: {} }
        : { change: 'delete', before: {}, now: undefined }),
      ...{ what: access === 'deny' ? 'deny rule' : 'device rule', name, entry },
      apply: send(code, { clients: kind, username, access, filter, enforce: true }),
    }
  }
  return [
    ...lacking(wanted, known).map((rule) => changeOf(true, rule)),
    ...lacking(known, wanted)
      .reverse()
      .map((rule) => changeOf(false, rule)),
  ]
}

function readRules(clients: string, list: YamlValue): Rule[] {
  const [kind, username] = splitAtSpace(clients)
  if (kind === 'user') list.check(() => checkDeviceUser(username))
  else if (clients !== PATTERNS_SECTION && clients !== 'anonymous')
    throw list.error('must be all, anonymous, or user and a name')
  return (list.whole?.list() ?? []).map((entry) => {
    const [word, filter] = splitAtSpace(entry.text())
    const access = RULE_ACCESSES.find((each) => each === word)
    // YAML takes a # after a space for the start of a comment.
    if (!access || filter === '')
      throw entry.error(
        `must be one of ${RULE_ACCESSES.join(', ')} and a filter, in quotes if that begins with #`,
      )
    if (filter !== filter.trim()) throw entry.error('has a space before or after its filter')
    entry.check(() => checkRuleFilter(filter))
    return { clients, access, filter, entry }
  })
}

function splitAtSpace(text: string): [first: string, rest: string] {
  const at = text.indexOf(' ')
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)]
}
