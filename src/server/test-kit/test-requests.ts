import type { ApiVerb } from '../../admin/calls/offers.ts'
import type { Module } from '../../modules/contract/module.ts'
import { RequestTable } from '../../modules/rocketmq/remoting/requests.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { modules } from '../modules.ts'
import { apiVerbs } from '../offers.ts'

/** The admin calls of the built-in modules. */
const calls = modules.flatMap((module: Module) => module.requests?.calls ?? [])

export const allRequests: RequestTable = new RequestTable(calls)

/** `RequestCode` with the codes of the modules. */
export const ALL_CODES: Readonly<Record<string, number>> = {
  ...RequestCode,
  ...Object.fromEntries(calls.map(({ code, name }) => [name, code])),
}

export function offerNamed(words: string): ApiVerb | undefined {
  return apiVerbs.find((offer) => offer.words === words)
}
