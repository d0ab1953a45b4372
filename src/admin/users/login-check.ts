import { ClientError } from '../../client/client-error.ts'
import type { Client } from '../../client/index.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { LOGIN_CHECK } from '../../protocol/frame/signature.ts'
import { SystemTopic } from '../../protocol/model/names.ts'

/** A placeholder for the NameServer in a list of server addresses. */
export const NAMESRV = ''

/**
 * Whether a server accepts a harmless request from this client.
 * @throws ClientError if the server does not respond, or is not ready
 */
export async function isAccepted({ admin, clientId }: Client, server: string): Promise<boolean> {
  const mark = { [LOGIN_CHECK]: 'true' }
  try {
    if (server === NAMESRV)
      await admin.askNamesrv({
        code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
        extFields: { ...mark, topic: SystemTopic.AUTO_CREATE },
      })
    else
      await admin.ask(server, {
        code: RequestCode.UNREGISTER_CLIENT,
        extFields: { ...mark, clientID: clientId },
      })
    return true
  } catch (error) {
    const code = error instanceof ClientError ? error.responseCode : undefined
    if (code === ResponseCode.TOPIC_NOT_EXIST) return true
    // RocketMQ's ACL 1.0 denies access with SYSTEM_ERROR.
    if (code === ResponseCode.NO_PERMISSION || code === ResponseCode.SYSTEM_ERROR) return false
    throw error
  }
}
