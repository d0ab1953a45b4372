import { asLocalChange, asQuery, type RequestDeclarations } from '../auth/requests/declaration.ts'
import { onCluster } from '../auth/requests/rights.ts'
import { encodeKvTable } from '../protocol/body/kv-table.ts'
import type { HandlersByCode, Response } from '../protocol/frame/request.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { KvConfig } from './kv-config.ts'

export const kvRequests = {
  PUT_KV_CONFIG: asLocalChange(onCluster('Update')),
  GET_KV_CONFIG: asQuery(onCluster('Get')),
  DELETE_KV_CONFIG: asLocalChange(onCluster('Update')),
  GET_KVLIST_BY_NAMESPACE: asQuery(onCluster('Get', 'List')),
} satisfies RequestDeclarations

/** Handlers for the KV configuration. */
export function kvHandlers(kv: Pick<KvConfig, 'get' | 'list' | 'put' | 'delete'>): HandlersByCode {
  return {
    [RequestCode.PUT_KV_CONFIG]: async (request) => {
      await kv.put(request.text('namespace'), request.text('key'), request.text('value'))
      return {}
    },
    [RequestCode.GET_KV_CONFIG]: (request) => {
      const [namespace, key] = [request.text('namespace'), request.text('key')]
      const value = kv.get(namespace, key)
      return value === undefined ? notFound(`Namespace: ${namespace} Key: ${key}`) : { extFields: { value } }
    },
    [RequestCode.DELETE_KV_CONFIG]: async (request) => {
      await kv.delete(request.text('namespace'), request.text('key'))
      return {}
    },
    [RequestCode.GET_KVLIST_BY_NAMESPACE]: (request) => {
      const namespace = request.text('namespace')
      const values = kv.list(namespace)
      return values ? { body: encodeKvTable(values) } : notFound(`Namespace: ${namespace}`)
    },
  }
}

/** Returns the response for a missing key or namespace, with RocketMQ's wording. */
function notFound(what: string): Response {
  return { code: ResponseCode.QUERY_NOT_FOUND, remark: `No config item, ${what}` }
}
