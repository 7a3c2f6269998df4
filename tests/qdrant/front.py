"""The part of Qdrant's gRPC API that Waggle uses, over Qdrant's embedded engine.

Listens on a free loopback port and prints its URL. The thresholds are so low that small tests search an HNSW index too.
"""

import signal
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import qdrant_edge as edge
from qdrant_client import grpc as pb
from qdrant_client.conversions.conversion import GrpcToRest, RestToGrpc, payload_to_grpc

Method = Callable[[Any], Any]

folder = tempfile.TemporaryDirectory()
shards: dict[str, edge.EdgeShard] = {}
UPDATED = pb.PointsOperationResponse(result=pb.UpdateResult(status=pb.UpdateStatus.Completed))


def shard_of(request: Any) -> edge.EdgeShard:
    if request.collection_name not in shards:
        raise ValueError(f"Collection {request.collection_name} not found")
    return shards[request.collection_name]


def condition_of(condition: Any) -> Any:
    if condition.HasField("is_empty"):
        return edge.IsEmptyCondition(condition.is_empty.key)
    if not condition.field.match.HasField("keyword"):
        raise ValueError(f"this stand-in lacks the condition {condition}")
    return edge.FieldCondition(condition.field.key, match=edge.MatchValue(condition.field.match.keyword))


def filter_of(given: Any) -> edge.Filter:
    clauses = {name: list(map(condition_of, getattr(given, name))) or None for name in ("must", "should", "must_not")}
    return edge.Filter(**clauses)


def ids_of(ids: Any) -> list[Any]:
    return [GrpcToRest.convert_point_id(point) for point in ids]


def id_to_grpc(point: Any) -> Any:
    return RestToGrpc.convert_extended_point_id(str(point))


def retrieved(records: Any) -> list[Any]:
    return [pb.RetrievedPoint(id=id_to_grpc(one.id), payload=payload_to_grpc(one.payload or {})) for one in records]


def list_collections(_request: Any) -> Any:
    return pb.ListCollectionsResponse(collections=[pb.CollectionDescription(name=name) for name in shards])


def collection_exists(request: Any) -> Any:
    return pb.CollectionExistsResponse(result=pb.CollectionExists(exists=request.collection_name in shards))


def create_collection(request: Any) -> Any:
    vectors, hnsw = request.vectors_config.params, request.hnsw_config
    config = edge.EdgeConfig(
        vectors=edge.EdgeVectorParams(vectors.size, getattr(edge.Distance, pb.Distance.Name(vectors.distance))),
        hnsw_config=edge.HnswIndexConfig(m=hnsw.m, payload_m=hnsw.payload_m, ef_construct=100, full_scan_threshold=10),
        optimizers=edge.EdgeOptimizersConfig(indexing_threshold=50),
    )
    shards[request.collection_name] = edge.EdgeShard.create(tempfile.mkdtemp(dir=folder.name), config)
    return pb.CollectionOperationResponse(result=True)


def delete_collection(request: Any) -> Any:
    shard = shards.pop(request.collection_name, None)
    if shard is not None:
        shard.close()
    return pb.CollectionOperationResponse(result=shard is not None)


def create_field_index(request: Any) -> Any:
    params = edge.KeywordIndexParams(is_tenant=request.field_index_params.keyword_index_params.is_tenant)
    shard_of(request).update(edge.UpdateOperation.create_field_index(request.field_name, params))
    return UPDATED


def upsert(request: Any) -> Any:
    points = map(GrpcToRest.convert_point_struct, request.points)
    shard = shard_of(request)
    shard.update(edge.UpdateOperation.upsert_points([edge.Point(one.id, one.vector, one.payload) for one in points]))
    # A server builds the index in the background.
    shard.optimize()
    return UPDATED


def delete(request: Any) -> Any:
    if request.points.HasField("filter"):
        operation = edge.UpdateOperation.delete_points_by_filter(filter_of(request.points.filter))
    else:
        operation = edge.UpdateOperation.delete_points(ids_of(request.points.points.ids))
    shard_of(request).update(operation)
    return UPDATED


def get(request: Any) -> Any:
    records = shard_of(request).retrieve(ids_of(request.ids), request.with_payload.enable, False)
    return pb.GetResponse(result=retrieved(records))


def scroll(request: Any) -> Any:
    start = GrpcToRest.convert_point_id(request.offset) if request.HasField("offset") else None
    asked = edge.ScrollRequest(start, request.limit, filter_of(request.filter), request.with_payload.enable)
    records, offset = shard_of(request).scroll(asked)
    return pb.ScrollResponse(result=retrieved(records), next_page_offset=None if offset is None else id_to_grpc(offset))


def count(request: Any) -> Any:
    counted = shard_of(request).count(edge.CountRequest(filter=filter_of(request.filter)))
    return pb.CountResponse(result=pb.CountResult(count=counted))


def query(request: Any) -> Any:
    asked = edge.QueryRequest(
        limit=request.limit,
        query=edge.Query.Nearest(list(request.query.nearest.dense.data)),
        filter=filter_of(request.filter),
        with_payload=request.with_payload.enable,
    )
    return pb.QueryResponse(
        result=[
            pb.ScoredPoint(id=id_to_grpc(one.id), score=one.score, payload=payload_to_grpc(one.payload or {}))
            for one in shard_of(request).query(asked)
        ]
    )


def get_collection(request: Any) -> Any:
    info = shard_of(request).info()
    counts = pb.CollectionInfo(points_count=info.points_count, indexed_vectors_count=info.indexed_vectors_count)
    return pb.GetCollectionInfoResponse(result=counts)


SERVICES: dict[str, dict[str, tuple[Any, Method]]] = {
    "qdrant.Collections": {
        "List": (pb.ListCollectionsRequest, list_collections),
        "Get": (pb.GetCollectionInfoRequest, get_collection),
        "CollectionExists": (pb.CollectionExistsRequest, collection_exists),
        "Create": (pb.CreateCollection, create_collection),
        "Delete": (pb.DeleteCollection, delete_collection),
    },
    "qdrant.Points": {
        "CreateFieldIndex": (pb.CreateFieldIndexCollection, create_field_index),
        "Upsert": (pb.UpsertPoints, upsert),
        "Delete": (pb.DeletePoints, delete),
        "Get": (pb.GetPoints, get),
        "Scroll": (pb.ScrollPoints, scroll),
        "Count": (pb.CountPoints, count),
        "Query": (pb.QueryPoints, query),
    },
}


def handler(request_type: Any, method: Method) -> Any:
    def call(request: Any, context: grpc.ServicerContext) -> Any:
        try:
            return method(request)
        except ValueError as error:
            code = grpc.StatusCode.NOT_FOUND if "not found" in str(error) else grpc.StatusCode.INVALID_ARGUMENT
            return context.abort(code, str(error))

    return grpc.unary_unary_rpc_method_handler(
        call, request_type.FromString, lambda response: response.SerializeToString()
    )


def main() -> None:
    # So that the folder is removed.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    server = grpc.server(ThreadPoolExecutor(max_workers=1))
    for service, methods in SERVICES.items():
        handlers = {name: handler(*method) for name, method in methods.items()}
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service, handlers)])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    print(f"http://127.0.0.1:{port}", flush=True)
    server.wait_for_termination()


if __name__ == "__main__":
    main()
