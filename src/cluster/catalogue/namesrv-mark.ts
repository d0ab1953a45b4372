import type { Scope } from '../../base/scope.ts'
import { CATALOGUE_NAMESPACE } from '../../protocol/catalogue/status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { CatalogueParticipant } from './participant.ts'
import { clusterIdAt, REQUEST_TIMEOUT_MS } from './survey.ts'

const CHECK_MS = 1000

/**
 * Stores the cluster id at the NameServers, so that they follow the catalogue's users, and so that a new broker waits
 * for the catalogue even if all its brokers are down.
 */
export function storeClusterIdAtNameServers(
  { broker, membership: { peers } }: CatalogueParticipant,
  scope: Scope,
): void {
  const { client, clusterName, namesrvAddrs } = peers
  const extFields = {
    namespace: CATALOGUE_NAMESPACE,
    key: clusterName,
    value: broker.catalogue.position.clusterId,
  }
  /** NameServer connections on which the cluster id was stored. After a restart, a new connection stores it again. */
  const marked = new WeakSet<object>()
  const mark = async (namesrv: string): Promise<void> => {
    const connection = client.connected(namesrv)
    if (!connection || marked.has(connection)) return
    const stored = await clusterIdAt(peers, namesrv)
    if (stored === undefined || (stored !== extFields.value && broker.catalogue.isKeeper)) {
      const { code, remark } = await client.invoke(
        namesrv,
        { code: RequestCode.PUT_KV_CONFIG, extFields },
        REQUEST_TIMEOUT_MS,
      )
      if (code !== ResponseCode.SUCCESS)
        broker.host.log.warn({ namesrv, error: remark }, 'could not store the cluster id at a NameServer')
    }
    marked.add(connection)
  }
  // Ignore lost connections here, because the broker registration logs them.
  const markAll = async (): Promise<void> => void (await Promise.allSettled(namesrvAddrs.map(mark)))
  void markAll()
  scope.every(CHECK_MS, markAll)
}
