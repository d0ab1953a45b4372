import 'reflect-metadata'
import { type INestApplicationContext, Module, type Provider } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { RocketModule, type RocketOptions } from '#ternmq/nestjs/index.ts'
import type { TestBroker } from '#ternmq/testing/index.ts'

/** Starts an application with these providers and a connection to a test broker. */
export async function startApp(
  broker: TestBroker,
  providers: Provider[],
  options: Partial<RocketOptions> = {},
): Promise<INestApplicationContext> {
  const { namesrv } = broker
  @Module({ imports: [RocketModule.forRoot({ namesrv, ...options })], providers })
  class App {}
  return NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
}
