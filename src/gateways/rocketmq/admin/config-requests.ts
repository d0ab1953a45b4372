import { asLocalChange, asQuery, type Declarations } from '../../../auth/requests/declaration.ts'
import { onCluster } from '../../../auth/requests/rights.ts'
import { MqError } from '../../../base/errors.ts'
import { shownAddressOf } from '../../../base/peer.ts'
import { javaPropertiesText, parseJavaProperties } from '../../../protocol/bytes/java-properties.ts'
import { ClientVersion } from '../../../protocol/frame/client-version.ts'
import type { HandlerFamily, Request } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { dataVersionJson } from '../../../protocol/model/data-version.ts'
import { changeResponse, DYNAMIC_SETTINGS } from '../../../protocol/model/unused-settings.ts'
import type { BrokerConfigPort } from '../../contract/management.ts'

/** Settings have only a few lines. Longer texts are rejected before they are parsed. */
const TEXT_BYTES_MAX = 65_536

/** exportConfigs of mqadmin 4 fails without these. */
function forVersion4({ tlsEnable = 'false' }: Record<string, string>): Record<string, string> {
  return { filterServerNums: '0', useTLS: tlsEnable }
}

export const brokerConfigRequests = {
  GET_BROKER_CONFIG: asQuery(onCluster('Get'), { atMember: 'own' }),
  UPDATE_BROKER_CONFIG: asLocalChange(onCluster('Update')),
} satisfies Declarations

/**
 * Requests that read and change the broker's configuration
 * (docs/protocol/requests.md#administration).
 */
export function brokerConfigHandlers(config: BrokerConfigPort): HandlerFamily {
  return {
    [RequestCode.GET_BROKER_CONFIG]: ({ version }) => {
      const own = config.properties()
      const all = version < ClientVersion.V5_0_0 ? { ...forVersion4(own), ...own } : own
      const properties = Object.entries(all).sort(([one], [other]) => (one < other ? -1 : 1))
      return {
        body: Buffer.from(javaPropertiesText(properties)),
        extFields: {
          version: writeFastJson(dataVersionJson(config.version)),
          ...(config.dynamicNames && { [DYNAMIC_SETTINGS]: config.dynamicNames.join(',') }),
        },
      }
    },
    [RequestCode.UPDATE_BROKER_CONFIG]: ({ body, peer }) => {
      checkChange(config, { body, peer })
      const unused = config.change(parseJavaProperties(body.toString()))
      return changeResponse(
        unused,
        Object.keys(config.properties()).filter((name) => !unused.includes(name)),
      )
    },
  }
}

/** @throws MqError noPermission if this client may not change settings, badSetting if its request is too long */
export function checkChange(config: BrokerConfigPort, { body, peer }: Pick<Request, 'body' | 'peer'>): void {
  if (!config.mayChange(peer)) {
    throw new MqError(
      'noPermission',
      `without users, settings can only be changed on the machine of the broker, not from ${shownAddressOf(peer)}: run the command there`,
    )
  }
  if (body.length > TEXT_BYTES_MAX)
    throw new MqError(
      'badSetting',
      `the settings may have at most ${TEXT_BYTES_MAX} bytes, got ${body.length}`,
    )
}
