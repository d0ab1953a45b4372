import { asLocalChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { coldLimitOf, coldLimitsText } from '../../../../broker/tables/quotas/cold-limits.ts'
import { parseJavaProperties } from '../../../../protocol/bytes/java-properties.ts'
import type { HandlersByCode, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { BrokerConfigPort } from '../../../contract/management.ts'
import { checkChange } from './config-requests.ts'

/** Read-ahead modes. RocketMQ uses the values of madvise on Linux. */
const ReadMode = { NORMAL: 0, RANDOM: 1 } as const

export const coldReadRequests = {
  UPDATE_COLD_DATA_FLOW_CTR_CONFIG: asLocalChange(onCluster('Update')),
  REMOVE_COLD_DATA_FLOW_CTR_CONFIG: asLocalChange(onCluster('Update')),
  GET_COLD_DATA_FLOW_CTR_INFO: asQuery(onCluster('Get')),
  SET_COMMITLOG_READ_MODE: asLocalChange(onCluster('Update')),
} satisfies RequestDeclarations

/** Handles requests that limit reads of old (cold) messages. They change settings, so they survive a restart. */
export function coldReadHandlers({ coldReads }: Broker, config: BrokerConfigPort): HandlersByCode {
  const { settings } = coldReads
  const setLimits = (limits: ReadonlyMap<string, number>): Response => {
    config.change(new Map([['coldReadThresholds', coldLimitsText(limits)]]))
    return { extFields: { coldDataFlowControlEnable: String(settings.coldDataFlowControlEnable) } }
  }
  return {
    [RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG]: (request) => {
      checkChange(config, request)
      const given = [...parseJavaProperties(request.body.toString())]
      return setLimits(
        new Map([...coldReads.limits, ...given.map(([group, bytes]) => coldLimitOf(group, bytes))]),
      )
    },
    [RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG]: (request) => {
      checkChange(config, request)
      const limits = new Map(coldReads.limits)
      return limits.delete(request.body.toString()) ? setLimits(limits) : {}
    },
    [RequestCode.GET_COLD_DATA_FLOW_CTR_INFO]: () => {
      const { readers, totalBytes } = coldReads.usage
      const runtime = Array.from(readers, ([group, { bytes, firstMs, lastMs }]) => [
        group,
        { coldAcc: bytes, createTimeMills: firstMs, lastColdReadTimeMills: lastMs },
      ])
      const info = {
        runtimeTable: Object.fromEntries(runtime),
        configTable: Object.fromEntries(coldReads.limits),
        cgColdReadThreshold: settings.cgColdReadThreshold,
        globalColdReadThreshold: settings.globalColdReadThreshold,
        globalAcc: totalBytes,
      }
      return { body: Buffer.from(JSON.stringify(info)) }
    },
    [RequestCode.SET_COMMITLOG_READ_MODE]: (request) => {
      checkChange(config, request)
      const mode = request.integer('READ_AHEAD_MODE')
      if (mode !== ReadMode.NORMAL && mode !== ReadMode.RANDOM)
        throw new MqError(
          'invalidParameter',
          `READ_AHEAD_MODE must be 0 (read ahead) or 1 (do not), got ${mode}`,
        )
      config.change(new Map([['dataReadAheadEnable', String(mode === ReadMode.NORMAL)]]))
      // mqadmin prints this remark.
      return { remark: `set commitlog readahead mode success, mode: ${mode}` }
    },
  }
}
