import type { UrlImport } from '../../../../admin/rabbitmq-links.ts'
import { done, JsonOnly, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { type ComparedQueue, differencesOf, fetchQueues, keyOf } from './compare-queues.ts'
import { countsText, importDefinitions, reportOutput } from './definitions.ts'
import { LIFTING_POLICY } from './delivery-limit.ts'
import { ManagementApi, pathOf, urlOf } from './management-api.ts'
import { HOLDING_QUEUE_PREFIX, moveMessages } from './move-messages.ts'

const STATISTICS_POLLING = { pauseMs: 2000, triesMax: 5 } as const

const USER_SECTIONS = ['users', 'permissions', 'topic_permissions']

/** Copies the definitions of a running RabbitMQ. With `--take`, it also moves the messages. */
export async function importRabbitmq(context: VerbContext, input: UrlImport): Promise<Output> {
  const { ignoreDeliveryLimit, vhost } = input
  const source = await ManagementApi.open(context, 'source', input.source)
  const target = await ManagementApi.open(context, 'target', input.api)
  if (source.url.href === target.url.href)
    throw new MqError('invalidParameter', 'The source is also the target. Name TernMQ with --api.')
  const amqp = input.take ? await amqpUrlOf(source, input.sourceAmqp) : undefined
  const all = await source.json<Record<string, unknown>>(pathOf('definitions', vhost))
  const version = String(all.rabbit_version)
  const isCopied = ({ name }: ComparedQueue): boolean => !name.startsWith(HOLDING_QUEUE_PREFIX)
  const queues = (await queuesWithPolicies(context, source, vhost)).filter(isCopied)
  // RabbitMQ 3 exports no type for a classic queue, which would then get the virtual host's default type.
  const types = new Map(queues.map((queue) => [keyOf(queue), queue.type]))
  if (Array.isArray(all.queues))
    all.queues = all.queues
      .filter(isCopied)
      .map((queue) => ({ type: types.get(keyOf({ vhost, ...queue })), ...queue }))
  if (Array.isArray(all.parameters))
    all.parameters = all.parameters.filter(({ name }: { name: string }) => name !== LIFTING_POLICY)
  target.fallbackLogin = source.login
  await target.checkIsTernmq()
  const lists = Object.entries(all).flatMap(([name, items]) =>
    Array.isArray(items) && items.length > 0 && !(input.skipUsers && USER_SECTIONS.includes(name))
      ? [[name, items] as const]
      : [],
  )
  if (input.dryRun) {
    const found = Object.fromEntries(lists.map(([name, { length }]) => [name, length]))
    return done(`The source has: ${countsText(found)}. Nothing was changed.`, { found: new JsonOnly(found) })
  }
  const definitions = { rabbit_version: version, ...Object.fromEntries(lists) }
  const report = await importDefinitions(target, vhost, Buffer.from(JSON.stringify(definitions)))
  for (const difference of differencesOf(queues, await fetchQueues(target, vhost), version)) {
    const isFailure = difference.isFailure && !input.ignoreDifferences
    const remedy = isFailure ? '. Correct its policies, or add --ignore-differences' : ''
    report.problems.push({ ...difference, reason: difference.reason + remedy, isFailure })
  }
  if (!amqp) return reportOutput(report, 'The messages stay in RabbitMQ. To move them, add --take.')
  await moveMessages({ amqp, context, ignoreDeliveryLimit, report, source, target, version, vhost })
  return reportOutput(report)
}

/** Fetches RabbitMQ's queues, and polls until they show their policies, which can take 5 s for a new queue. */
async function queuesWithPolicies(
  { clock }: VerbContext,
  source: ManagementApi,
  vhost: string | undefined,
): Promise<ComparedQueue[]> {
  for (let left: number = STATISTICS_POLLING.triesMax; ; left--) {
    const queues = await fetchQueues(source, vhost)
    if (left === 0 || queues.every((each) => each.effective_policy_definition)) return queues
    await new Promise<void>((resolve) => clock.after(STATISTICS_POLLING.pauseMs, resolve))
  }
}

/** Finds the AMQP URL of the source RabbitMQ. Uses TLS if the source's management API does. */
async function amqpUrlOf(source: ManagementApi, given: string | undefined): Promise<URL> {
  if (given !== undefined) return urlOf(given, 'amqp://rabbit:5672')
  const { hostname, port, protocol } = source.url
  const { listeners = [] } = await source.json<{ listeners?: { protocol: string; port: number }[] }>(
    'overview',
  )
  const [scheme, name] = protocol === 'https:' ? ['amqps', 'amqp/ssl'] : ['amqp', 'amqp']
  const found = listeners.find((each) => each.protocol === name)
  // Trust the reported AMQP port only if the API port is not remapped, or it could be another broker's.
  if (found && listeners.some((each) => String(each.port) === port))
    return new URL(`${scheme}://${hostname}:${found.port}`)
  throw new MqError(
    'invalidParameter',
    `Cannot tell the AMQP port of the source. Add --source-amqp ${scheme}://${hostname}:PORT.`,
  )
}
