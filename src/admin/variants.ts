import { ClientError } from '../client/client-error.ts'
import { flagOf, type Option, text } from './option.ts'
import { resourceOf } from './resource-name.ts'
import type { Output, Variant, Verb, VerbContext } from './verb.ts'

export const vhostOption: Option<string | undefined> = text(
  'vhost',
  'the virtual host of a Queue: (default: the part of its name before a slash, or /)',
)

export function variant<Own>(
  takes: readonly string[],
  run: (context: VerbContext, name: string, input: Own) => Promise<Output>,
): Variant {
  return { takes, run: (context, name, input) => run(context, name, input as Own) }
}

/** Lets a command's first argument name a resource of a module. */
export function withVariants(verb: Verb): Verb {
  const [first = ''] = verb.positional
  const words = `${verb.noun} ${verb.name}`.trim()
  const options = {
    ...verb.options,
    [first]: { ...(verb.options[first] as Option<unknown>), takesResources: true },
  }
  const run: Verb['run'] = async (context, input) => {
    const resource = resourceOf(input[first])
    if (!resource && input.vhost !== undefined)
      throw usageError('--vhost requires a name such as Queue:jobs.')
    if (!resource) return verb.run(context, input)
    const load = (await context.modules()).find(({ variants }) => variants?.[resource.type])?.variants?.[
      resource.type
    ]
    const found = (await load?.())?.[words]
    if (!found) throw usageError(`${words} takes no name that begins with ${resource.type}:`)
    for (const [name, { fallback }] of Object.entries(options))
      if (name !== first && input[name] !== fallback && !found.takes.includes(name))
        throw usageError(`--${flagOf(name)} does not apply to a name that begins with ${resource.type}:`)
    return found.run(context, resource.name, input)
  }
  return { ...verb, options, run }
}

function usageError(message: string): ClientError {
  return new ClientError('invalidParameter', message)
}
