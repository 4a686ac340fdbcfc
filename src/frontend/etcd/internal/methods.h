// The methods of the etcd services. Their errors are those of errors.h.
#pragma once

#include <cstdint>
#include <string_view>

#include <etcd/auth.pb.h>
#include <etcd/cluster.pb.h>
#include <etcd/election.pb.h>
#include <etcd/import.pb.h>
#include <etcd/lock.pb.h>

#include "frontend/etcd/internal/call.h"

namespace kvstore::etcd {

inline constexpr std::string_view kEtcdVersion = "3.7.0";

enum class Shape : std::uint8_t {
    kUnary,
    kBlocking,     // one response, after a wait that only the client limits
    kEachRequest,  // one response for each request
    kEndless,      // responses for as long as the client listens
};

using Done = async::Task<Status>;

struct Method {
    std::string_view path;
    std::string_view route;  // of the JSON gateway, behind "/v3/"; empty: it has none
    Need need;
    Done (*answer)(Call* call);  // null: it is refused
    Shape shape = Shape::kUnary;
    std::string_view instead{};  // of one that is refused
};

// Runs one call, and counts it.
async::Task<http::CallEnd> serve(Shared* shared, const Method* method, http::Exchange* exchange);

// A handler may move parts out of a request that is not const.

// ---- range.cc ----
Done range(Call* call, const pb::RangeRequest* request, pb::RangeResponse* response);
Done stream_range(Call* call);
Done hash_keys(Call* call, const pb::HashKVRequest* request, pb::HashKVResponse* response);

// ---- txn.cc ----
Done transact(Call* call, const pb::TxnRequest* request, pb::TxnResponse* response);
Done put(Call* call, pb::PutRequest* request, pb::PutResponse* response);
Done delete_range(Call* call, pb::DeleteRangeRequest* request, pb::DeleteRangeResponse* response);

// ---- watch.cc ----
Done watch(Call* call);

// ---- leases.cc ----
Done grant_lease(Call* call,
                 const pb::LeaseGrantRequest* request,
                 pb::LeaseGrantResponse* response);
Done keep_leases(Call* call);
Done revoke_lease(Call* call,
                  const pb::LeaseRevokeRequest* request,
                  pb::LeaseRevokeResponse* response);
Done describe_lease(Call* call,
                    const pb::LeaseTimeToLiveRequest* request,
                    pb::LeaseTimeToLiveResponse* response);
Done list_leases(Call* call,
                 const pb::LeaseLeasesRequest* request,
                 pb::LeaseLeasesResponse* response);

// ---- locks.cc ----
Done lock(Call* call, const v3lockpb::LockRequest* request, v3lockpb::LockResponse* response);
Done unlock(Call* call, const v3lockpb::UnlockRequest* request, v3lockpb::UnlockResponse* response);
Done campaign(Call* call,
              const v3electionpb::CampaignRequest* request,
              v3electionpb::CampaignResponse* response);
Done proclaim(Call* call,
              const v3electionpb::ProclaimRequest* request,
              v3electionpb::ProclaimResponse* response);
Done find_leader(Call* call,
                 const v3electionpb::LeaderRequest* request,
                 v3electionpb::LeaderResponse* response);
Done observe(Call* call);
Done resign(Call* call,
            const v3electionpb::ResignRequest* request,
            v3electionpb::ResignResponse* response);

// ---- maintenance.cc ----
Done compact(Call* call, const pb::CompactionRequest* request, pb::CompactionResponse* response);
Done list_members(Call* call,
                  const pb::MemberListRequest* request,
                  pb::MemberListResponse* response);
Done report_status(Call* call, const pb::StatusRequest* request, pb::StatusResponse* response);
Done alarm(Call* call, const pb::AlarmRequest* request, pb::AlarmResponse* response);
Done defragment(Call* call, const pb::DefragmentRequest* request, pb::DefragmentResponse* response);
Done move_leader(Call* call,
                 const pb::MoveLeaderRequest* request,
                 pb::MoveLeaderResponse* response);

// ---- auth.cc ----
Done report_auth(Call* call,
                 const pb::AuthStatusRequest* request,
                 pb::AuthStatusResponse* response);
Done enable_auth(Call* call,
                 const pb::AuthEnableRequest* request,
                 pb::AuthEnableResponse* response);
Done disable_auth(Call* call,
                  const pb::AuthDisableRequest* request,
                  pb::AuthDisableResponse* response);
Done authenticate(Call* call,
                  const pb::AuthenticateRequest* request,
                  pb::AuthenticateResponse* response);
Done add_user(Call* call, const pb::AuthUserAddRequest* request, pb::AuthUserAddResponse* response);
Done describe_user(Call* call,
                   const pb::AuthUserGetRequest* request,
                   pb::AuthUserGetResponse* response);
Done list_users(Call* call,
                const pb::AuthUserListRequest* request,
                pb::AuthUserListResponse* response);
Done delete_user(Call* call,
                 const pb::AuthUserDeleteRequest* request,
                 pb::AuthUserDeleteResponse* response);
Done change_password(Call* call,
                     const pb::AuthUserChangePasswordRequest* request,
                     pb::AuthUserChangePasswordResponse* response);
Done grant_role(Call* call,
                const pb::AuthUserGrantRoleRequest* request,
                pb::AuthUserGrantRoleResponse* response);
Done revoke_role(Call* call,
                 const pb::AuthUserRevokeRoleRequest* request,
                 pb::AuthUserRevokeRoleResponse* response);
Done add_role(Call* call, const pb::AuthRoleAddRequest* request, pb::AuthRoleAddResponse* response);
Done describe_role(Call* call,
                   const pb::AuthRoleGetRequest* request,
                   pb::AuthRoleGetResponse* response);
Done list_roles(Call* call,
                const pb::AuthRoleListRequest* request,
                pb::AuthRoleListResponse* response);
Done delete_role(Call* call,
                 const pb::AuthRoleDeleteRequest* request,
                 pb::AuthRoleDeleteResponse* response);
Done grant_permission(Call* call,
                      const pb::AuthRoleGrantPermissionRequest* request,
                      pb::AuthRoleGrantPermissionResponse* response);
Done revoke_permission(Call* call,
                       const pb::AuthRoleRevokePermissionRequest* request,
                       pb::AuthRoleRevokePermissionResponse* response);

// ---- snapshot/snapshot_method.cc ----
Done stream_snapshot(Call* call);

// ---- import_methods.cc ----
Done begin_import(Call* call, const v1::BeginRequest* request, v1::BeginResponse* response);
Done load_import(Call* call, const v1::LoadRequest* request, v1::LoadResponse* response);
Done finish_import(Call* call, const v1::FinishRequest* request, v1::FinishResponse* response);
Done cancel_import(Call* call, const v1::CancelRequest* request, v1::CancelResponse* response);

}  // namespace kvstore::etcd
