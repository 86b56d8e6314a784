// The types of what the type-checked scripts use from the others. All scripts share one scope.

/** An event number and a time in nanoseconds. */
type Position = [number, number];
type Span = { name: string; from: Position; to: Position };

declare const page: { kinds: string[]; spans: Span[]; lanes: object[]; violation?: Position };
declare const colours: { ink: string; bad: string; hues: string[] };
declare const LEFT: number;
declare const RIGHT: number;

declare function byId(id: string): HTMLElement;
declare function element(name: string, properties: object, ...children: Node[]): HTMLElement;
declare function said(text: string): HTMLElement;
declare function plain(text: string): string;
declare function tell(text: string): void;
declare function seconds(time: number): string;
declare function position(number: number, time: number): number;
declare function xOf(position: number, width: number): number;
declare function stripX(time: number, width: number): number;
declare function prepared(
  canvas: HTMLCanvasElement,
  height: number,
): { pen: CanvasRenderingContext2D; width: number; height: number };

type Point = { number: number };

declare const cursor: Point | null;
declare const wanted: Point[];
declare const view: { axis: string; from: number; to: number };
declare const slotsOfKey: Map<string, Set<number>>;
declare const filter: {
  slot: number | null;
  key: string | null;
  node: number | null;
  text: string;
  kinds: Set<string>;
};

declare function pointNumbered(number: number): Point | undefined;
declare function select(point: Point): void;
declare function filtered(): void;
declare function clear(): void;
declare function setAxis(axis: string): void;
declare function look(from: number, to: number): void;
declare function lookAt(point: Point, events: number): void;
declare function showDiagram(): void;
