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

// The function type of a method with one request and one response.
// A handler may move parts out of a request that is not const.
template <typename Request, typename Response>
using Unary = Done(Call* call, Request* request, Response* response);

// ---- range.cc ----
Unary<const pb::RangeRequest, pb::RangeResponse> range;
Done stream_range(Call* call);
Unary<const pb::HashKVRequest, pb::HashKVResponse> hash_keys;

// ---- txn.cc ----
Unary<const pb::TxnRequest, pb::TxnResponse> transact;
Unary<pb::PutRequest, pb::PutResponse> put;
Unary<pb::DeleteRangeRequest, pb::DeleteRangeResponse> delete_range;

// ---- watch.cc ----
Done watch(Call* call);

// ---- leases.cc ----
Unary<const pb::LeaseGrantRequest, pb::LeaseGrantResponse> grant_lease;
Done keep_leases(Call* call);
Unary<const pb::LeaseRevokeRequest, pb::LeaseRevokeResponse> revoke_lease;
Unary<const pb::LeaseTimeToLiveRequest, pb::LeaseTimeToLiveResponse> describe_lease;
Unary<const pb::LeaseLeasesRequest, pb::LeaseLeasesResponse> list_leases;

// ---- locks.cc ----
Unary<const v3lockpb::LockRequest, v3lockpb::LockResponse> lock;
Unary<const v3lockpb::UnlockRequest, v3lockpb::UnlockResponse> unlock;
Unary<const v3electionpb::CampaignRequest, v3electionpb::CampaignResponse> campaign;
Unary<const v3electionpb::ProclaimRequest, v3electionpb::ProclaimResponse> proclaim;
Unary<const v3electionpb::LeaderRequest, v3electionpb::LeaderResponse> find_leader;
Done observe(Call* call);
Unary<const v3electionpb::ResignRequest, v3electionpb::ResignResponse> resign;

// ---- maintenance.cc ----
Unary<const pb::CompactionRequest, pb::CompactionResponse> compact;
Unary<const pb::MemberListRequest, pb::MemberListResponse> list_members;
Unary<const pb::StatusRequest, pb::StatusResponse> report_status;
Unary<const pb::AlarmRequest, pb::AlarmResponse> alarm;
Unary<const pb::DefragmentRequest, pb::DefragmentResponse> defragment;
Unary<const pb::MoveLeaderRequest, pb::MoveLeaderResponse> move_leader;

// ---- auth.cc ----
Unary<const pb::AuthStatusRequest, pb::AuthStatusResponse> report_auth;
Unary<const pb::AuthEnableRequest, pb::AuthEnableResponse> enable_auth;
Unary<const pb::AuthDisableRequest, pb::AuthDisableResponse> disable_auth;
Unary<const pb::AuthenticateRequest, pb::AuthenticateResponse> authenticate;
Unary<const pb::AuthUserAddRequest, pb::AuthUserAddResponse> add_user;
Unary<const pb::AuthUserGetRequest, pb::AuthUserGetResponse> describe_user;
Unary<const pb::AuthUserListRequest, pb::AuthUserListResponse> list_users;
Unary<const pb::AuthUserDeleteRequest, pb::AuthUserDeleteResponse> delete_user;
Unary<const pb::AuthUserChangePasswordRequest, pb::AuthUserChangePasswordResponse> change_password;
Unary<const pb::AuthUserGrantRoleRequest, pb::AuthUserGrantRoleResponse> grant_role;
Unary<const pb::AuthUserRevokeRoleRequest, pb::AuthUserRevokeRoleResponse> revoke_role;
Unary<const pb::AuthRoleAddRequest, pb::AuthRoleAddResponse> add_role;
Unary<const pb::AuthRoleGetRequest, pb::AuthRoleGetResponse> describe_role;
Unary<const pb::AuthRoleListRequest, pb::AuthRoleListResponse> list_roles;
Unary<const pb::AuthRoleDeleteRequest, pb::AuthRoleDeleteResponse> delete_role;
Unary<const pb::AuthRoleGrantPermissionRequest, pb::AuthRoleGrantPermissionResponse>
    grant_permission;
Unary<const pb::AuthRoleRevokePermissionRequest, pb::AuthRoleRevokePermissionResponse>
    revoke_permission;

// ---- snapshot/snapshot_method.cc ----
Done stream_snapshot(Call* call);

// ---- import_methods.cc ----
Unary<const v1::BeginRequest, v1::BeginResponse> begin_import;
Unary<const v1::LoadRequest, v1::LoadResponse> load_import;
Unary<const v1::FinishRequest, v1::FinishResponse> finish_import;
Unary<const v1::CancelRequest, v1::CancelResponse> cancel_import;

}  // namespace kvstore::etcd
