import { MqError } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { JsonFields, REQUEST_BODY } from '../../protocol/json/json-fields.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { OperationDriver } from './driver.ts'
import type { OperationType } from './operation-type.ts'

const STEP_MS = 500

/** Runs an `OperationDriver` and handles its requests while a broker leads the catalogue keeper. */
export class OperationService {
  readonly #typesOf: (own: CatalogueParticipant) => readonly OperationType[]
  readonly #drivers = new WeakMap<CatalogueParticipant, OperationDriver>()

  constructor(typesOf: (own: CatalogueParticipant) => readonly OperationType[]) {
    this.#typesOf = typesOf
  }

  readonly drive = (own: CatalogueParticipant, scope: Scope): void => {
    const { catalogue, host } = own.broker
    const driver = new OperationDriver({ host, catalogue, types: this.#typesOf(own) })
    this.#drivers.set(own, driver)
    scope.onClose(() => this.#drivers.delete(own))
    if (catalogue.observer) catalogue.observer.operations = () => this.#drivers.get(own)?.list() ?? []
    // Do not await the tick, because a slow step must not hold up the other operations.
    scope.every(STEP_MS, () => void driver.tick())
  }

  readonly handlers = (own: CatalogueParticipant): HandlersByCode => {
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

  #driverOf(own: CatalogueParticipant): OperationDriver {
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
