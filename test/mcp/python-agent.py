"""Calls `ternmq mcp` with the official Python SDK. Arguments: the URL, then the command for standard input."""

import asyncio
import os
import sys

import httpx2
from mcp import Client, StdioServerParameters
from mcp.client.streamable_http import streamable_http_client


async def call(client, tool, **arguments):
    result = await client.call_tool(tool, arguments)
    assert not result.is_error, result.content
    return result.structured_content


async def check(name, server, mode):
    async with Client(server, mode=mode) as client:
        tools = (await client.list_tools()).tools
        problems = (await call(client, "cluster_problems"))["rows"]
        assert any(row.get("group") == "billing" for row in problems), problems
        [order] = (await call(client, "message_find", topic="orders", key="order-4711"))["rows"]
        assert order["userData"]["tag"] == "created", order
        odd = await call(client, "message_browse", topic="odd-text")
        assert any(row["userData"]["tag"] == "已付款" for row in odd["rows"]), odd
        assert (await client.call_tool("topic_status", {"topic": "none"})).is_error

        redrive = {"group": "ledger", "again": True, "max": 3}
        preview = await call(client, "dlq_redrive", **redrive)
        assert preview["isPreview"], preview
        done = await call(client, "dlq_redrive", **redrive, previewToken=preview["previewToken"])
        assert done["record"]["redriven"] == 3, done
        print(f"ok  Python SDK, {name}, protocol {client.protocol_version}, {len(tools)} tools")


async def main(url, command, *args):
    login = (os.environ["TERNMQ_ACCESS_KEY"], os.environ["TERNMQ_SECRET_KEY"])
    for mode in ("auto", "legacy"):
        await check("stdio", StdioServerParameters(command=command, args=list(args), env=dict(os.environ)), mode)
        async with httpx2.AsyncClient(auth=login, trust_env=False, timeout=60) as http:
            await check("HTTP", streamable_http_client(url, http_client=http), mode)


asyncio.run(main(*sys.argv[1:]))
