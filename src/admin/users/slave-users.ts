import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type Cluster, isForbidden } from '../cluster/cluster.ts'
import { heldAcl } from '../cluster-file/acl-file.ts'

/** Whether a server copies the users of its master, and its catalogues. Releases before 0.12.0 state nothing. */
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
    Promise.all([master, slave].map((address) => read(address).catch(asState)))
  const digests = await readBoth(
    async (address) => (await cluster.broker(address, RequestCode.AUTH_LIST_USER)).extFields.usersDigest,
  )
  // releases before 0.12.0 have no digest, and their lists do not show a new password
  const [original, copy] = digests.includes(undefined)
    ? await readBoth(async (address) => JSON.stringify(await heldAcl(cluster, address)))
    : digests
  return original === copy
}

/** If the change locks the caller out, a slave has it as soon as it refuses the caller too. */
function asState(error: unknown): string {
  if (isForbidden(error)) return 'refused'
  throw error
}
