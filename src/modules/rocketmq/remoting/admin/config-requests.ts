import { asLocalChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { shownAddressOf } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { javaPropertiesText, parseJavaProperties } from '../../../../protocol/bytes/java-properties.ts'
import { ClientVersion } from '../../../../protocol/frame/client-version.ts'
import { ignoredChange } from '../../../../protocol/frame/ignored-change.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { writeFastJson } from '../../../../protocol/json/fastjson-writer.ts'
import { dataVersionJson } from '../../../../protocol/model/data-version.ts'
import { changeResponse, DYNAMIC_SETTINGS } from '../../../../protocol/model/unused-settings.ts'
import type { BrokerConfigPort } from '../../../contract/management.ts'
import { changeQuotas, QUOTAS_SETTING } from '../../../contract/quota-change.ts'

/** Size limit of the settings text in a request. Longer texts are rejected before they are parsed. */
const TEXT_BYTES_MAX = 65_536

/** Returns extra settings for 4.x tools, because mqadmin 4's exportConfigs fails without them. */
function version4Settings({ tlsEnable = 'false' }: Record<string, string>): Record<string, string> {
  return { filterServerNums: '0', useTLS: tlsEnable }
}

export const brokerConfigRequests = {
  GET_BROKER_CONFIG: asQuery(onCluster('Get'), { atMember: 'own' }),
  UPDATE_BROKER_CONFIG: asLocalChange(onCluster('Update')),
} satisfies RequestDeclarations

/** Requests that read and change the broker's configuration (docs/protocol/requests.md#administration). */
export function brokerConfigHandlers(config: BrokerConfigPort, broker?: Broker): HandlersByCode {
  return {
    [RequestCode.GET_BROKER_CONFIG]: ({ version }) => {
      const own = config.properties()
      const all = version < ClientVersion.V5_0_0 ? { ...version4Settings(own), ...own } : own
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
      const texts = parseJavaProperties(body.toString())
      if (broker?.catalogue.isJoined && texts.has(QUOTAS_SETTING))
        return setSharedQuotas(broker, config, texts)
      const unused = config.change(texts)
      return changeResponse(
        unused,
        Object.keys(config.properties()).filter((name) => !unused.includes(name)),
      )
    },
  }
}

/** Changes `quotas` in the catalogue. Refuses other settings with it, because both cannot change atomically. */
async function setSharedQuotas(
  { catalogue, role }: Broker,
  config: BrokerConfigPort,
  texts: ReadonlyMap<string, string>,
): Promise<Response> {
  if (texts.size > 1)
    throw new MqError(
      'badSetting',
      'quotas apply to the whole cluster: change them apart from other settings',
    )
  if (role.isSlave) return ignoredChange('quotas')
  await changeQuotas(catalogue, config, () => texts.get(QUOTAS_SETTING) ?? '')
  return {}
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
