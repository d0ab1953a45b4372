/** The RabbitMQ operator policy that lifts delivery limits while messages are moved. Imports skip it. */
export const LIFTING_POLICY = 'ternmq-take'

/** The fields of a queue in RabbitMQ's management API that decide its delivery limit. */
export interface LimitedQueue {
  readonly vhost: string
  readonly type?: string
  readonly arguments?: { readonly 'x-delivery-limit'?: number }
  /** Missing while RabbitMQ has no statistics of the queue. */
  readonly effective_policy_definition?: { readonly 'delivery-limit'?: number }
}

const RISK_WARNING = 'RabbitMQ would drop those at their delivery limit if this command were killed.'
const ACCEPT_RISK_HINT = 'add --ignore-delivery-limit'

/**
 * Returns why a RabbitMQ queue must not be read: requeuing could drop messages at its delivery limit. RabbitMQ 4 has a
 * default limit; a negative value lifts only that default.
 */
export function deliveryLimitRefusal(queue: LimitedQueue, version: string): string | undefined {
  if (queue.type !== 'quorum') return undefined
  const policy = queue.effective_policy_definition
  const own = queue.arguments?.['x-delivery-limit']
  if (own !== undefined && own >= 0)
    return `${RISK_WARNING} No policy lifts x-delivery-limit. Let its consumers empty it at the source, or ${ACCEPT_RISK_HINT}`
  const limit = policy?.['delivery-limit'] ?? own
  if (version.startsWith('3.'))
    return policy && limit === undefined
      ? undefined
      : `${RISK_WARNING} Remove delivery-limit from its policies, or ${ACCEPT_RISK_HINT}`
  if (policy && limit !== undefined && limit < 0) return undefined
  return (
    `${RISK_WARNING} Lift the limit, wait 10 s until RabbitMQ reports that, and repeat the command, or ${ACCEPT_RISK_HINT}. To lift it: rabbitmqctl set_operator_policy ` +
    `-p '${queue.vhost}' --priority 1000 --apply-to quorum_queues ${LIFTING_POLICY} '.*' '{"delivery-limit":-1}'`
  )
}
