"""The HTTP requests to a server with a URL, for both of its transports: the user's headers, the proxy, redirections,
and the cause of each failure. A URL may hold a password in any part, so no text has more of it than the host."""

import asyncio
import contextlib
import email.utils
import ipaddress
import os
import socket
import time
import urllib.request
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any

import aiohttp
from sluice_bridge_common import client
from yarl import URL

from .description import Description
from .headers import Headers
from .link import Link
from .messages import Down, Refused, Rejected

MOST_REDIRECTIONS = 5
TELL_S, MOST_TOLD = 5, 1000
USUAL_PAUSE_S, LONGEST_PAUSE_S = 60, 3600  # after status 429
NEAR_KNOCK_S, FAR_KNOCK_S = 2, 60
FAILURES = (aiohttp.ClientError, OSError, asyncio.TimeoutError)


def address_of(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None


def proxy_for(url: URL) -> URL | None:
    """By HTTPS_PROXY, HTTP_PROXY and NO_PROXY, in either case. A proxy cannot reach this host's loopback."""
    proxies, host = urllib.request.getproxies(), url.raw_host or ""
    address = address_of(host)
    if url.scheme not in proxies or f".{host}".endswith(".localhost") or address and address.is_loopback:
        return None
    for entry in proxies.get("no", "").split(",") if address else []:
        with contextlib.suppress(ValueError):
            if address in ipaddress.ip_network(entry.strip(), strict=False):
                return None
    if urllib.request.proxy_bypass(f"{host}:{url.port}"):
        return None
    text = proxies[url.scheme]
    with contextlib.suppress(ValueError):
        if (proxy := URL(text if "://" in text else f"http://{text}")).scheme in ("http", "https") and proxy.host:
            return proxy
    raise Down(f"{url.scheme.upper()}_PROXY is not a URL such as http://proxy:3128")


def is_same_site(url: URL, other: URL) -> bool:
    """Whether `other` may get the passwords that are meant for `url`."""
    places = (url.scheme, url.port), (other.scheme, other.port)
    return url.raw_host == other.raw_host and (places[0] == places[1] or places == (("http", 80), ("https", 443)))


def cause_of(error: BaseException) -> str:
    """The texts of aiohttp's errors have URLs, and quote what the server has sent."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return f"its certificate is rejected: {getattr(error.certificate_error, 'verify_message', 'it is not valid')}"
    if isinstance(error, aiohttp.ClientSSLError):
        return f"TLS has failed: {getattr(error.os_error, 'reason', None) or 'no handshake'}"
    if isinstance(error, aiohttp.ClientConnectorError):
        whom = " to the proxy" if isinstance(error, aiohttp.ClientProxyConnectionError) else ""
        is_of_system = error.errno and not isinstance(error.os_error, socket.gaierror)
        return f"no connection{whom}: {os.strerror(error.errno) if is_of_system else error.strerror or 'it has failed'}"
    if isinstance(error, aiohttp.ClientHttpProxyError):
        return f"the proxy has answered {error.status}"
    if isinstance(error, asyncio.TimeoutError):
        return "no connection in time"
    if isinstance(error, aiohttp.ClientResponseError):
        return "its answer is not HTTP"
    if isinstance(error, OSError) and error.errno:
        return f"the connection has failed: {os.strerror(error.errno)}"
    return "the server closed the connection"


def pause_of(response: aiohttp.ClientResponse) -> float:
    """Returns the seconds for which the server wants no request."""
    if response.status not in (429, 503):
        return 0
    text = response.headers.get("Retry-After", "").strip()
    try:
        seconds = int(text) if text.isdecimal() else email.utils.parsedate_to_datetime(text).timestamp() - time.time()
    except (ValueError, OverflowError):
        return USUAL_PAUSE_S if response.status == 429 else 0
    return min(max(seconds, 0), LONGEST_PAUSE_S)


def failure_of(response: aiohttp.ClientResponse) -> Down | Refused:
    """Explains an answer that has no response of MCP."""
    said = f"the server answered {response.status} {response.reason or '':.60}".rstrip()
    if response.status in (502, 503, 504):
        return Down(said)
    if response.status == 429:
        return Rejected(f"{said}; try again in {pause_of(response):.0f} s")
    if response.status in (401, 403):
        has_oauth = "resource_metadata" in response.headers.get("WWW-Authenticate", "")
        return Rejected(f"{said}; give it a valid token in a header" + ", as the bridge has no OAuth" * has_oauth)
    if response.status == 407:
        return Rejected("the proxy has answered 407")
    if target := target_of(response):
        return Rejected(f"{said}, to {target.scheme}://{target.raw_host}:{target.port}; the bridge follows only 307 "
                        "and 308 within a site, so give it the final URL")
    return Refused(f"{said}, without an MCP response")


def target_of(response: aiohttp.ClientResponse) -> URL | None:
    if response.status in (301, 302, 303, 307, 308) and "Location" in response.headers:
        with contextlib.suppress(ValueError):
            return response.url.join(client.url_of(response.headers["Location"]))
    return None


class Site:
    """What all sessions with one server have in common. Raises Down."""

    def __init__(self, description: Description) -> None:
        try:
            url = client.url_of(description.url)
            self.login = aiohttp.BasicAuth.from_url(url)
            self.url = url.with_user(None)
        except ValueError as error:
            raise Down("its URL is not valid") from error
        self.headers = Headers(description)
        self.proxy = proxy_for(self.url)


class Remote:
    """Makes the requests of one session. It tells `link` of failed connections, and of the pauses that the server asks
    for. `owner` has the headers that name the session's caller, and is empty for the bridge's own session."""

    def __init__(self, site: Site, link: Link, owner: dict[str, str]) -> None:
        self.site, self.url, self._proxy = site, site.url, site.proxy
        self._link, self._owner = link, owner
        # A load balancer may keep the session at its server by a cookie.
        self._session = client.session({}, aiohttp.CookieJar(unsafe=True))
        self._sending: set[asyncio.Timeout] = set()
        self._responses: set[aiohttp.ClientResponse] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    @contextlib.asynccontextmanager
    async def request(self, method: str, headers: dict[str, str], body: str | None = None,
                      url: URL | None = None) -> AsyncIterator[aiohttp.ClientResponse]:
        response = None
        try:
            async with asyncio.timeout(None) as limit:
                self._sending.add(limit)
                try:
                    response = await self._send(method, url or self.url, headers, body)
                finally:
                    self._sending.discard(limit)
            self._responses.add(response)
            if pause_s := pause_of(response):
                self._link.quiet_until = time.monotonic() + pause_s
            self._link.is_doubted |= response.status in (502, 503, 504)
            yield response
        except FAILURES as error:
            self._link.is_doubted = True
            is_unsent = isinstance(error, aiohttp.ClientConnectorError | aiohttp.ClientHttpProxyError)
            raise Down(self._link.end.result() if self._link.end.done() else cause_of(error),
                       has_run=not is_unsent) from error
        finally:
            if response is not None:
                self._responses.discard(response)
                response.release()

    async def _send(self, method: str, url: URL, own: dict[str, str], body: str | None) -> aiohttp.ClientResponse:
        login = {"Authorization": self.site.login.encode()} if self.site.login else {}
        headers = {name.lower(): (name, value) for part in (login, self.site.headers.now(), self._owner, own)
                   for name, value in part.items()}
        redirections = 0
        while True:
            if self._session.closed:
                raise aiohttp.ClientConnectionError()
            try:
                fields = list(headers.values())
                # aiohttp 3.11 omits the proxy's password on a reused connection. With TLS, it belongs only in CONNECT.
                if self._proxy and url.scheme == "http" and (proxy_login := aiohttp.BasicAuth.from_url(self._proxy)):
                    fields.append(("Proxy-Authorization", proxy_login.encode()))
                response = await self._session.request(method, url, headers=fields, proxy=self._proxy,
                                                       data=body and body.encode(), allow_redirects=False)
            except ValueError as error:
                if isinstance(error, aiohttp.ClientSSLError):  # a refused certificate is both
                    raise
                raise Rejected("its URL or a header is not valid") from error
            target = target_of(response)
            if (target is None or not is_same_site(url, target) or redirections == MOST_REDIRECTIONS
                    or method != "GET" and response.status < 307):
                return response
            response.release()
            url, redirections = target.with_user(None), redirections + 1

    def send_later(self, send: Callable[[], Coroutine[Any, Any, None]]) -> None:
        async def run() -> None:
            with contextlib.suppress(Down, Refused, asyncio.TimeoutError):
                await asyncio.wait_for(send(), TELL_S)

        if len(self._tasks) < MOST_TOLD:
            task = asyncio.create_task(run())
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def knock(self) -> None:
        """Notices a server that has gone, by connections without a request, which no quota counts."""
        pause_s = NEAR_KNOCK_S
        while self._proxy is None:
            await asyncio.sleep(pause_s)
            try:
                transport, _ = await asyncio.wait_for(asyncio.get_running_loop().create_connection(
                    asyncio.Protocol, self.url.raw_host or "", self.url.port or 0), TELL_S)
            except FAILURES:
                self._link.is_doubted = True
                continue
            address = address_of((transport.get_extra_info("peername") or [""])[0])
            pause_s = FAR_KNOCK_S if address and address.is_global else NEAR_KNOCK_S
            transport.close()

    def abort(self) -> None:
        """Fails the open requests."""
        while self._sending:
            self._sending.pop().reschedule(0)
        for response in list(self._responses):
            response.close()

    async def flush(self) -> None:
        """Waits for what is sent later."""
        if self._tasks and not self._link.end.done():
            await asyncio.wait(self._tasks)

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        self.abort()
        await self._session.close()
