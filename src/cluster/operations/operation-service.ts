import { MqError } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import type { HandlerFamily, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { JsonFields, REQUEST_BODY } from '../../protocol/json/json-fields.ts'
import type { Participant } from '../catalogue/participant.ts'
import { Driver } from './driver.ts'
import type { OperationType } from './operation-type.ts'

const STEP_MS = 500

/** Connects a `Driver` with the timer and the requests of each broker, while that leads the keeper. */
export class OperationService {
  readonly #typesOf: (own: Participant) => readonly OperationType[]
  readonly #drivers = new WeakMap<Participant, Driver>()

  constructor(typesOf: (own: Participant) => readonly OperationType[]) {
    this.#typesOf = typesOf
  }

  readonly drive = (own: Participant, scope: Scope): void => {
    const { catalogue, host } = own.broker
    const driver = new Driver({ host, catalogue, types: this.#typesOf(own) })
    this.#drivers.set(own, driver)
    scope.onClose(() => this.#drivers.delete(own))
    if (catalogue.observer) catalogue.observer.operations = () => this.#drivers.get(own)?.list() ?? []
    // a slow step must not hold up the other operations
    scope.every(STEP_MS, () => void driver.tick())
  }

  readonly handlers = (own: Participant): HandlerFamily => {
    const start = async (request: Request, isDryRun: boolean): Promise<Response> => {
      const options = JsonFields.ofLimitedBody(request.body, 'options', REQUEST_BODY)
      return jsonResponse(await this.#driverOf(own).start(request.text('type'), options, isDryRun))
    }
    return {
      [RequestCode.TERN_PLAN_OPERATION]: (request) => start(request, true),
      [RequestCode.TERN_START_OPERATION]: (request) => start(request, false),
      [RequestCode.TERN_GET_OPERATIONS]: () => jsonResponse({ operations: this.#driverOf(own).list() }),
      [RequestCode.TERN_CANCEL_OPERATION]: async (request) => {
        await this.#driverOf(own).cancel(request.integer('id'), request.optionalBoolean('force', false))
        return {}
      },
    }
  }

  #driverOf(own: Participant): Driver {
    const driver = this.#drivers.get(own)
    if (driver) return driver
    const keeper = own.keeperName || 'the keeper of a catalogue'
    throw new MqError(
      'busy',
      `operations need the leader of ${keeper}, which is not available. See ternmq doctor`,
    )
  }
}

function jsonResponse(value: object): Response {
  return { body: Buffer.from(JSON.stringify(value)) }
}
