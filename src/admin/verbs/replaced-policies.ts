import { splitCommaList } from '../option.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import type { UserServerChoice } from '../users/user-servers.ts'
import type { Row } from '../verb.ts'

const REPLACEMENT_REASON = 'as a user has one policy per resource'

/** The input of `acl grant` and `acl change`. */
export interface AclGrantInput extends UserServerChoice {
  readonly subject: string
  readonly resources: string
  readonly actions: string
  readonly decision: string
  readonly sourceIps: string | undefined
}

/**
 * Warns about each replaced policy that the new one does not cover, with the command that restores it.
 * @param replaced rows of `acl list`. Undefined if the caller may not read them
 * @param brokerCount number of brokers that were to be changed
 */
export function replacementWarnings(
  replaced: readonly Row[] | undefined,
  input: AclGrantInput,
  brokerCount: number,
): string[] {
  if (!replaced)
    return [
      `this has replaced any former policy for these resources, ${REPLACEMENT_REASON}. To see them, you need Get on the cluster`,
    ]
  const lost = replaced.filter((former) => !isCoveredByNewPolicy(former, input))
  const keyOf = (row: Row): string => JSON.stringify({ ...row, broker: '' })
  const warnings = lost.map((former) => {
    const isOnAll = lost.filter((other) => keyOf(other) === keyOf(former)).length === brokerCount
    return warningOf(former, isOnAll ? input : { ...input, broker: String(former.broker) })
  })
  return [...new Set(warnings)]
}

/**
 * Warns of each Allow in the user's Default policy that stays in effect and is wider than the new Allow.
 * @param defaults rows of `acl list` for the same resources
 */
export function keptDefaultWarnings(defaults: readonly Row[], input: AclGrantInput): string[] {
  if (input.decision !== 'Allow') return []
  const wider = defaults.filter((row) => row.decision === 'Allow' && !isCoveredByNewPolicy(row, input))
  const warnings = wider.map(
    ({ actions, resource }) =>
      `the Default policy still allows ${actions} for ${resource}. To end that, remove the resource with ternmq acl revoke, and grant it again`,
  )
  return [...new Set(warnings)]
}

function isCoveredByNewPolicy(former: Row, input: AclGrantInput): boolean {
  const lowered = (list: unknown): string[] => splitCommaList(String(list ?? '').toLowerCase()).sort()
  const actions = lowered(input.actions)
  return (
    former.decision === input.decision &&
    String(lowered(former.from)) === String(lowered(input.sourceIps)) &&
    (actions.includes('all') || lowered(former.actions).every((action) => actions.includes(action)))
  )
}

function warningOf(
  { actions, decision, from, resource }: Row,
  { broker, cluster, subject, withNamesrv }: AclGrantInput,
): string {
  const flags = [
    ...(decision === 'Deny' ? ['--decision', 'Deny'] : []),
    ...(from ? ['--source-ips', String(from)] : []),
    ...(cluster === undefined ? [] : ['--cluster', cluster]),
    ...(broker === undefined ? [] : ['--broker', broker]),
    ...(withNamesrv !== undefined && broker === undefined
      ? [`--${withNamesrv ? '' : 'no-'}with-namesrv`]
      : []),
  ]
  const command = ternmqCommand('acl', 'change', subject, String(resource), String(actions), ...flags)
  const place = broker === undefined ? '' : ` on ${broker}`
  return `this has replaced "${decision} ${actions}" for ${resource}${place}, ${REPLACEMENT_REASON}. To undo: ${command}`
}
