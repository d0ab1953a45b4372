import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type Cluster, isForbidden } from '../cluster/cluster.ts'
import { fetchAcl } from '../cluster-file/acl-file.ts'

/** Asks whether a server replicates its master's users, and which catalogues it follows. Needs release 0.12.0. */
export async function userSourcesOf(
  cluster: Cluster,
  address: string,
): Promise<{ isCopy: boolean; clusterIds: string[] }> {
  const { catalogues, isCopy } = (await cluster.broker(address, RequestCode.AUTH_LIST_USER)).extFields
  return { isCopy: isCopy === 'true', clusterIds: catalogues?.split(',') ?? [] }
}

/**
 * Whether a slave has the users and policies of its master.
 * @throws ClientError
 */
export async function hasCopiedUsers(cluster: Cluster, master: string, slave: string): Promise<boolean> {
  const readBoth = (
    read: (address: string) => Promise<string | undefined>,
  ): Promise<(string | undefined)[]> =>
    Promise.all([master, slave].map((address) => read(address).catch(denialAsState)))
  const digests = await readBoth(
    async (address) => (await cluster.broker(address, RequestCode.AUTH_LIST_USER)).extFields.usersDigest,
  )
  // Releases before 0.12.0 report no hash of their users, so compare the user lists, which miss password changes.
  const [original, copy] = digests.includes(undefined)
    ? await readBoth(async (address) => JSON.stringify(await fetchAcl(cluster, address)))
    : digests
  return original === copy
}

/** Turns "access denied" into a comparable value: after the caller is locked out, an up-to-date slave denies too. */
function denialAsState(error: unknown): string {
  if (isForbidden(error)) return 'refused'
  throw error
}
