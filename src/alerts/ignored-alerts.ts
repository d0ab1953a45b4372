import { MqError } from '../base/errors.ts'
import { ALERT_KINDS } from '../protocol/body/alerts.ts'
import { meantGroupOf } from '../protocol/model/written-names.ts'

export const IGNORED_FORM = 'entries such as disk, noMembers:nightly or *:test-*, joined by commas'

interface Rule {
  /** `*`: all kinds. */
  readonly kind: string
  /** A `*` at its end stands for any text. */
  readonly subject: string
}

/** The setting `alertIgnore`. */
export class IgnoredAlerts {
  readonly #rules: readonly Rule[]

  /** @throws MqError badSetting */
  constructor(text: string) {
    this.#rules = text
      .split(/[\s,;]+/)
      .filter((entry) => entry !== '')
      .map(ruleOf)
      .flatMap(withAlias)
  }

  has(kind: string, subject: string): boolean {
    return this.#rules.some(
      (rule) =>
        (rule.kind === '*' || rule.kind === kind) &&
        (rule.subject.endsWith('*')
          ? subject.startsWith(rule.subject.slice(0, -1))
          : subject === rule.subject),
    )
  }
}

/** A subject is an address, or a group that may be written with its name in Kafka. */
function withAlias(rule: Rule): Rule[] {
  const subject = rule.subject.replace(/^[^*]+/, meantGroupOf)
  return subject === rule.subject ? [rule] : [rule, { ...rule, subject }]
}

function ruleOf(entry: string): Rule {
  const [, kind = '', subject = '*'] = /^([^:]+)(?::([^*]+\*?|\*))?$/.exec(entry) ?? []
  if (kind === '*' || ALERT_KINDS.some((each) => each === kind)) return { kind, subject }
  throw new MqError(
    'badSetting',
    `alertIgnore must be ${IGNORED_FORM}, got "${entry.slice(0, 100)}". The kinds are ${ALERT_KINDS.join(', ')}. ` +
      'Write *:NAME for all alerts of a group. A name may have a * only at its end',
  )
}
