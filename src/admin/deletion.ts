import { ClientError } from '../client/client-error.ts'
import { flag, type Option, type OptionTable } from './option.ts'
import { done, NothingDeletedError, type Verb, verb } from './verb.ts'

/** The option of every command that deletes something by its name. */
export const IF_EXISTS: Option<boolean> = flag('succeed also if there is nothing to delete')

type DeletionParts<Options extends OptionTable> = Parameters<typeof verb<Options>>[2] & {
  /** Recognizes a server error that means the item to delete does not exist. Default: no error does. */
  readonly isMissing?: (error: ClientError) => boolean
}

/**
 * Creates a verb that deletes something by its name, and adds the option `ifExists`. Its `run` throws
 * NothingDeletedError if the name does not exist. The option has no effect on other errors.
 */
export function deletion<Options extends OptionTable>(
  noun: string,
  name: string,
  parts: DeletionParts<Options>,
): Verb {
  const strict = verb(noun, name, parts)
  const isMissing = (error: unknown): error is ClientError =>
    error instanceof NothingDeletedError ||
    (error instanceof ClientError && parts.isMissing?.(error) === true)
  return {
    ...strict,
    options: { ...strict.options, ifExists: IF_EXISTS },
    async run(context, { ifExists, ...input }) {
      try {
        return await strict.run(context, input)
      } catch (error) {
        // Fail despite --if-exists if a broker was skipped, because the item may still exist there.
        if (!ifExists || !isMissing(error) || context.cluster.hasLeftOutBroker) throw error
        // Do not show the server's own text, which names a response code and reads like a failure.
        const reason =
          error instanceof NothingDeletedError ? error.message : `${strict.destroys?.(input)} does not exist`
        return done(nothingDeletedText(reason), { isMissing: true })
      }
    },
  }
}

/** What a command prints instead of this error message if it has `--if-exists`. */
export function nothingDeletedText(message: string): string {
  return `Nothing to delete: ${message.replace(/\.$/, '')}.`
}
