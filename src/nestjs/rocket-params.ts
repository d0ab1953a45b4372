import { createParamDecorator, type ExecutionContext, type PipeTransform, type Type } from '@nestjs/common'
import type { RocketContext } from './rocket-context.ts'

/** Type of the parameter decorators. It is declared here because NestJS 11 and 12 name their type differently. */
export type ParamMark<Data> = (
  ...dataOrPipes: (Type<PipeTransform> | PipeTransform | Data)[]
) => ParameterDecorator

/** Injects the payload of the message, or one property of it. */
export const Payload: ParamMark<string | undefined> = createParamDecorator(
  (property: string | undefined, host: ExecutionContext): unknown => {
    const payload: unknown = host.switchToRpc().getData()
    if (property === undefined) return payload
    return typeof payload === 'object' && payload !== null ? Reflect.get(payload, property) : undefined
  },
)

/** Injects the `RocketContext` of the message. */
export const Ctx: ParamMark<unknown> = createParamDecorator(
  (_: unknown, host: ExecutionContext): RocketContext => contextOf(host),
)

/** Injects the first key of the message. */
export const Key: ParamMark<unknown> = createParamDecorator(
  (_: unknown, host: ExecutionContext): string | undefined => {
    return contextOf(host).message.keys[0]
  },
)

/** Injects the tag of the message. */
export const Tag: ParamMark<unknown> = createParamDecorator(
  (_: unknown, host: ExecutionContext): string | undefined => {
    return contextOf(host).message.tag
  },
)

/** Injects the message property with this name. */
export const Header: ParamMark<string> = createParamDecorator(
  (name: string, host: ExecutionContext): string | undefined => {
    return contextOf(host).message.properties.get(name)
  },
)

function contextOf(host: ExecutionContext): RocketContext {
  return host.switchToRpc().getContext<RocketContext>()
}
