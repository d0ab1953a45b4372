import { MqError } from '../base/errors.ts'
import { ALERT_KINDS } from '../protocol/body/alerts.ts'
import { storedGroupNameOf } from '../protocol/model/written-names.ts'

export const ALERT_IGNORE_SYNTAX = 'entries such as disk, noMembers:nightly or *:test-*, joined by commas'

interface Rule {
  /** The alert kind to ignore, or `*` for all kinds. */
  readonly kind: string
  /** The alert subject to ignore. A trailing `*` matches any text. */
  readonly subject: string
}

/** The parsed setting `alertIgnore`, which lists the alerts to suppress. */
export class IgnoredAlerts {
  readonly #rules: readonly Rule[]

  /** @throws MqError badSetting */
  constructor(text: string) {
    this.#rules = text
      .split(/[\s,;]+/)
      .filter((entry) => entry !== '')
      .map(ruleOf)
      .flatMap(withKafkaGroupAlias)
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

/** Adds a second rule with the stored group name, if the subject is a consumer group written with its Kafka name. */
function withKafkaGroupAlias(rule: Rule): Rule[] {
  const subject = rule.subject.replace(/^[^*]+/, storedGroupNameOf)
  return subject === rule.subject ? [rule] : [rule, { ...rule, subject }]
}

function ruleOf(entry: string): Rule {
  const [, kind = '', subject = '*'] = /^([^:]+)(?::([^*]+\*?|\*))?$/.exec(entry) ?? []
  if (kind === '*' || ALERT_KINDS.some((each) => each === kind)) return { kind, subject }
  throw new MqError(
    'badSetting',
    `alertIgnore must be ${ALERT_IGNORE_SYNTAX}, got "${entry.slice(0, 100)}". The kinds are ${ALERT_KINDS.join(', ')}. ` +
      'Write *:NAME for all alerts of a group. A name may have a * only at its end',
  )
}
