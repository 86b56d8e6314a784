"""An HTML report that is open in the browser."""

import json
from pathlib import Path
from typing import Any, Literal

from playwright.sync_api import Page, Request, TimeoutError

TIMEOUT_MS = 60_000


class CheckFailed(Exception):
    """A report does not behave as it should."""


class Report:
    """Each input method waits for the redraw that it causes. Screenshots go next to the file."""

    def __init__(self, page: Page, file: Path) -> None:
        self.page, self.file = page, file
        self.checks = 0
        self._problems: list[str] = []
        page.set_default_timeout(TIMEOUT_MS)
        page.on("pageerror", lambda error: self._problems.append(f"exception: {error}"))
        page.on("console", lambda message: self._problems.append(f"console: {message.text}"))
        page.on("request", self._on_request)
        self.emulate("light")
        page.goto(file.as_uri())
        try:
            page.locator("body[data-ready=yes]").wait_for(state="attached")
        except TimeoutError as error:
            raise CheckFailed(f"the report did not become ready: {self._problems}") from error
        self.settle()
        self.data: dict[str, Any] = json.loads(self.text("#data"))

    def _on_request(self, request: Request) -> None:
        if not request.url.startswith(("file:", "data:")):
            self._problems.append(f"request: {request.url}")

    def take_problems(self) -> list[str]:
        """Returns the console messages, exceptions and network requests since the last call."""
        self.settle()
        problems, self._problems = self._problems, []
        return problems

    def require_no_problems(self) -> None:
        if problems := self.take_problems():
            raise CheckFailed(f"the browser reported problems: {problems}")

    def check(self, what: str, holds: bool) -> None:
        self.equal(what, holds, True)

    def holds(self, what: str, script: str) -> None:
        self.check(what, self.page.evaluate(script) is True)

    def equal(self, what: str, found: object, expected: object) -> None:
        self.checks += 1
        if found != expected:
            raise CheckFailed(f"{what}: found {found!r}, expected {expected!r}")

    def text(self, selector: str) -> str:
        """Returns the text of the first matching element, whether or not it is displayed."""
        return self.page.locator(selector).first.text_content() or ""

    def shown(self, selector: str) -> str:
        return self.page.locator(selector).inner_text().strip()

    def count(self, selector: str) -> int:
        return self.page.locator(selector).count()

    def dataset(self, selector: str, name: str) -> Any:
        """Returns a JSON value that the page publishes in a `data-` attribute."""
        return json.loads(self.page.locator(selector).get_attribute(f"data-{name}") or "")

    def visible_range(self) -> tuple[float, float]:
        """Returns the range of the diagram's axis that is visible."""
        return self.dataset("#diagram", "from"), self.dataset("#diagram", "to")

    def visible_width(self) -> float:
        start, end = self.visible_range()
        return end - start

    def cursor(self) -> float:
        return float(self.dataset("body", "cursor"))

    def filtered_events(self) -> int:
        return int(self.dataset("body", "wanted"))

    def settle(self) -> None:
        """Waits for two animation frames, so that any pending redraw is done."""
        self.page.evaluate(
            "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"
        )

    def press(self, *keys: str) -> None:
        for key in keys:
            self.page.keyboard.press(key)
            self.settle()

    def click(self, selector: str) -> None:
        self.page.locator(selector).first.click()
        self.settle()

    def click_at(self, x: float, y: float) -> None:
        self.page.mouse.click(x, y)
        self.settle()

    def point(self, x: float, y: float) -> None:
        self.page.mouse.move(x, y)
        self.settle()

    def middle(self, selector: str) -> tuple[float, float]:
        """Scrolls an element to the middle of the viewport, and returns its centre."""
        box = self.page.locator(selector).evaluate(
            "it => (it.scrollIntoView({block: 'center'}), it.getBoundingClientRect().toJSON())"
        )
        self.settle()
        return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2

    def emulate(self, scheme: Literal["light", "dark"], width: int = 1280) -> None:
        self.page.set_viewport_size({"width": width, "height": 1400})
        self.page.emulate_media(color_scheme=scheme)
        self.settle()

    def screenshot(self, what: str, *, from_top: bool = True) -> None:
        if from_top:
            self.page.evaluate("scrollTo(0, 0)")
            self.settle()
        # Hiding the caret would insert a style, which the content security policy reports.
        path = self.file.with_name(f"{self.file.stem}-{what}.png")
        self.page.screenshot(path=path, caret="initial")
