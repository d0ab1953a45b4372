import { languageName } from '../../../protocol/frame/language.ts'
import { SystemGroup } from '../../../protocol/model/names.ts'
import type { Broker } from '../../broker.ts'
import { ReportSlices } from './report-page.ts'

/**
 * Counts the clients of `ternmq client list` by `protocol:LANGUAGE`. A client with several rows counts once.
 * @throws MqError busy if the broker stops
 */
export async function clientCounts(broker: Broker): Promise<Map<string, number>> {
  const [{ clients }, slices] = [broker, new ReportSlices(broker)]
  const counts = new Map<string, number>()
  const add = (kind: string, count: number): unknown => counts.set(kind, (counts.get(kind) ?? 0) + count)
  const kinds = new Map<string, string>()
  const producers = clients.producerGroupNames.filter((name) => name !== SystemGroup.CLIENT_INNER_PRODUCER)
  for (const { channel, clientId, language } of [
    ...clients.consumerGroups.flatMap((group) => group.clients),
    ...producers.flatMap((group) => clients.producerClients(group)),
  ])
    kinds.set(clientId, `${channel.protocol}:${languageName(language)}`)
  for (const { list, total } of clients.listSources)
    if (total) add(...total())
    else
      for (const { client, language, protocol } of list('')) {
        kinds.set(client, `${protocol}:${language}`)
        if (slices.isDue()) await slices.pause()
      }
  for (const kind of kinds.values()) add(kind, 1)
  return new Map([...counts].filter(([, count]) => count > 0))
}
