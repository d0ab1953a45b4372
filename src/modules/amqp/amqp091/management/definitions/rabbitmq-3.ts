// TernMQ follows RabbitMQ 4, which would interpret some RabbitMQ 3 definitions differently.

import { type PolicyTarget, targetsOf } from '../../../model/rules/policy-list.ts'
import { itemTitle } from '../../../model/types/definitions-report.ts'
import { isTable, type Table, type Value } from '../../../model/types/table.ts'

/** The sections of a definitions file by name. Their items are not validated yet. */
type Lists = ReadonlyMap<string, readonly Table[]>

/** Whether a policy must be imported as it is, instead of being rewritten from RabbitMQ 3's rules. */
type SkipsRewrite = (vhost: string, name: string, applyTo: string, isOperator: boolean) => boolean

type Warn = (item: string, reason: string) => void

/** Before version `before`, a policy with `key` skipped queues of these types (RabbitMQ's `unsupported_policies`). */
const UNSUPPORTED_POLICY_KEYS: readonly { key: RegExp; types: readonly PolicyTarget[]; before: number }[] = [
  { key: /^ha-/, types: ['quorum', 'stream'], before: Number.POSITIVE_INFINITY },
  { key: /^queue-leader-locator$/, types: ['classic'], before: 400 },
  { key: /^queue-leader-locator$|^message-ttl$/, types: ['quorum'], before: 310 },
]

const APPLY_TO = {
  classic: 'classic_queues',
  quorum: 'quorum_queues',
  stream: 'streams',
  exchange: 'exchanges',
} as const

/** Whether a version such as `3.13.7` is below `limit` (100 * major + minor). A missing version is the latest. */
export function isBefore(version: string | undefined, limit: number): boolean {
  const [, major = 999, minor] = /^(\d+)\.(\d+)/.exec(version ?? '') ?? []
  return 100 * Number(major) + Number(minor ?? 0) < limit
}

/** Rewrites the policies of one import, so that each queue keeps its policy and its delivery limit. */
export class Rabbitmq3Policies {
  readonly #version: string | undefined
  readonly #warn: Warn
  readonly #skipsRewrite: SkipsRewrite
  /** The virtual hosts named in RabbitMQ 3 definitions. */
  readonly #vhosts = new Set<Value | undefined>()
  readonly #hasExchangePolicies: boolean

  constructor(files: readonly Lists[], version: string | undefined, warn: Warn, isKept: SkipsRewrite) {
    const all = (name: string): Table[] => files.flatMap((file) => file.get(name) ?? [])
    this.#version = version
    this.#warn = warn
    this.#skipsRewrite = isKept
    this.#hasExchangePolicies = all('policies').some(
      ({ definition }) => isTable(definition) && 'alternate-exchange' in definition,
    )
    if (!isBefore(version, 400)) return
    for (const { vhost } of all('queues')) this.#vhosts.add(vhost)
    for (const { name } of all('vhosts')) this.#vhosts.add(name)
  }

  rewritten(file: Lists): Lists {
    const policies = (file.get('policies') ?? []).flatMap((policy) =>
      this.#split(policy, policy, false).map(([name, fields]) => ({ ...fields, name })),
    )
    const parameters = (file.get('parameters') ?? []).flatMap((item): Table[] =>
      item.component === 'operator_policy' && isTable(item.value)
        ? this.#split(item, item.value, true).map(([name, value]) => ({ ...item, name, value }))
        : [item],
    )
    return new Map([...file, ['policies', policies], ['parameters', parameters]])
  }

  /** Returns extra definitions that turn off the default delivery limit, which RabbitMQ 3 quorum queues lack. */
  additions(): Lists {
    return new Map([
      [
        'default_delivery_limits',
        [...this.#vhosts].map((vhost = null) => ({ vhost, name: 'none', value: -1 })),
      ],
    ])
  }

  /** @returns the policy itself, or one replacement policy for each queue type that it matched in RabbitMQ 3 */
  #split({ name = null, vhost }: Table, fields: Table, isOperator: boolean): [Value, Table][] {
    const { definition } = fields
    const applyTo = isOperator ? fields['apply-to'] : fields['apply-to'] || 'all'
    if (!isTable(definition) || typeof name !== 'string' || typeof applyTo !== 'string')
      return [[name, fields]]
    const matched = targetsOf({ applyTo, definition })
    const skipped = UNSUPPORTED_POLICY_KEYS.flatMap(({ before, key, types }) =>
      isBefore(this.#version, before) && Object.keys(definition).some((each) => key.test(each)) ? types : [],
    )
    if (!matched.some((type) => skipped.includes(type))) return [[name, fields]]
    const title = itemTitle(isOperator ? 'operator policy' : 'policy', name, nameIn(vhost))
    if (this.#skipsRewrite(String(vhost), name, applyTo, isOperator)) {
      this.#warn(
        title,
        'it matches more queues than in RabbitMQ 3. To correct that, post the file to /api/definitions',
      )
      return [[name, fields]]
    }
    // Skip exchanges unless a policy sets an alternate exchange. No other policy key affects them.
    if (isOperator || !this.#hasExchangePolicies) skipped.push('exchange')
    const types = matched.filter((type) => !skipped.includes(type))
    this.#warn(
      title,
      types.length > 0
        ? `taken as one policy for each type that it has matched in RabbitMQ 3: ${types.join(', ')}`
        : 'left out, because it has matched no type of queue in RabbitMQ 3',
    )
    return types.map((type, index) => [
      index === 0 ? name : `${name}.${APPLY_TO[type]}`,
      { ...fields, 'apply-to': APPLY_TO[type] },
    ])
  }
}

function nameIn(value: Value | undefined): string | undefined {
  return typeof value === 'string' ? value.slice(0, 255) : undefined
}
