import { asLocalChange, asQuery, type RequestDeclarations } from '../auth/requests/declaration.ts'
import { onCluster } from '../auth/requests/rights.ts'
import { MqError } from '../base/errors.ts'
import type { Logger } from '../base/host.ts'
import type { Peer } from '../base/peer.ts'
import type { HandlersByCode } from '../protocol/frame/request.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { changeResponse } from '../protocol/model/unused-settings.ts'
import type { NamesrvConfig } from './namesrv-config.ts'

/** Dependencies of the handlers that read and change the NameServer's settings. */
export interface ConfigPort {
  readonly config: NamesrvConfig
  /** Whether this client may change settings: it is on the same machine, or has the permission. */
  readonly mayChangeConfig: (peer: Peer) => boolean
  /** Stores changed settings for the next start. */
  readonly keepSettings: (content: object) => void
  /** Settings of the process that cannot be changed at run time. */
  readonly startOnly?: readonly string[] | undefined
  readonly log: Logger
}

export const namesrvConfigRequests = {
  UPDATE_NAMESRV_CONFIG: asLocalChange(onCluster('Update')),
  GET_NAMESRV_CONFIG: asQuery(onCluster('Get')),
} satisfies RequestDeclarations

/** Handlers for the settings of the NameServer. */
export function configHandlers({
  config,
  mayChangeConfig,
  keepSettings,
  log,
  startOnly,
}: ConfigPort): HandlersByCode {
  return {
    [RequestCode.UPDATE_NAMESRV_CONFIG]: ({ peer, body }) => {
      if (!mayChangeConfig(peer))
        throw new MqError('noPermission', `${peer.address} is not allowed to change settings`)
      const { applied, unusedNames } = config.change(body, keepSettings, startOnly)
      log.info({ settings: applied, withoutEffect: unusedNames, from: peer.address }, 'settings changed')
      return changeResponse(unusedNames, Object.keys(config.values))
    },
    [RequestCode.GET_NAMESRV_CONFIG]: () => ({ body: Buffer.from(config.text()) }),
  }
}
