import type { PlainAccount } from '../../auth/plain-accounts.ts'
import { asLocalChange, asQuery, type RequestDeclarations } from '../../auth/requests/declaration.ts'
import { onCluster } from '../../auth/requests/rights.ts'
import { MqError } from '../../base/errors.ts'
import type { HandlersByCode, Request } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { fastJsonBytes, writeFastJson } from '../../protocol/json/fastjson-writer.ts'
import { type DataVersion, dataVersionJson } from '../../protocol/model/data-version.ts'

/** Fields of an account that a request changes. */
export type PlainAccountChange = { readonly [Name in keyof PlainAccount]?: PlainAccount[Name] | undefined }

/** ACL 1.0 accounts that the requests manage. */
export interface PlainAclPort {
  readonly version: DataVersion
  readonly accounts: readonly PlainAccount[]
  /** Loads external edits of the file in time slices. Otherwise `put` and `delete` would load them in one turn. */
  reload(): Promise<void>
  /**
   * Creates an account, or changes the given fields.
   * @throws MqError badSetting
   */
  put(accessKey: string, change: PlainAccountChange): void
  /** @throws MqError notFound */
  delete(accessKey: string): void
}

export const plainAclAdminRequests = {
  UPDATE_AND_CREATE_ACL_CONFIG: asLocalChange(onCluster('Update'), { atMember: 'own' }),
  DELETE_ACL_CONFIG: asLocalChange(onCluster('Update'), { atMember: 'own' }),
  GET_BROKER_CLUSTER_ACL_INFO: asQuery(onCluster('Get'), { atMember: 'own' }),
  UPDATE_GLOBAL_WHITE_ADDRS_CONFIG: asLocalChange(onCluster('Update'), { atMember: 'own' }),
  GET_BROKER_CLUSTER_ACL_CONFIG: asQuery(onCluster('Get'), { atMember: 'own' }),
} satisfies RequestDeclarations

/**
 * Requests for ACL 1.0 accounts: codes 50 to 54 of RocketMQ 4.4 to 5.3.2. Responses never
 * contain a secret key (R25).
 */
export function plainAclHandlers(
  acl: PlainAclPort,
  broker: { readonly brokerName: string; readonly clusterName: string; readonly brokerAddr: string },
): HandlersByCode {
  return {
    [RequestCode.UPDATE_AND_CREATE_ACL_CONFIG]: async (request) => {
      await acl.reload()
      acl.put(request.text('accessKey'), changeOf(request))
      return {}
    },
    [RequestCode.DELETE_ACL_CONFIG]: async (request) => {
      await acl.reload()
      acl.delete(request.text('accessKey'))
      return {}
    },
    [RequestCode.GET_BROKER_CLUSTER_ACL_INFO]: () => {
      const version = writeFastJson(dataVersionJson(acl.version))
      return { extFields: { ...broker, version, allAclFileVersion: `{"plain_acl.yml":${version}}` } }
    },
    [RequestCode.UPDATE_GLOBAL_WHITE_ADDRS_CONFIG]: () => {
      throw new MqError(
        'notSupported',
        'global white addresses are not supported: all clients must sign their requests',
      )
    },
    [RequestCode.GET_BROKER_CLUSTER_ACL_CONFIG]: () => ({
      body: fastJsonBytes({
        globalWhiteAddrs: [],
        plainAccessConfigs: acl.accounts.map(({ secretKey: _, topicPerms, groupPerms, ...account }) => ({
          ...account,
          topicPerms: [...topicPerms],
          groupPerms: [...groupPerms],
        })),
      }),
    }),
  }
}

function changeOf(request: Request): PlainAccountChange {
  const list = (name: string): string[] | undefined =>
    request
      .optionalText(name)
      ?.split(',')
      .filter((part) => part !== '')
  return {
    secretKey: request.optionalText('secretKey'),
    whiteRemoteAddress: request.optionalText('whiteRemoteAddress'),
    admin: request.optionalText('admin') === undefined ? undefined : request.boolean('admin'),
    defaultTopicPerm: request.optionalText('defaultTopicPerm'),
    defaultGroupPerm: request.optionalText('defaultGroupPerm'),
    topicPerms: list('topicPerms'),
    groupPerms: list('groupPerms'),
  }
}
