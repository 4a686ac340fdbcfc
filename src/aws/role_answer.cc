#include "aws/role_answer.h"

#include <algorithm>
#include <initializer_list>
#include <map>

#include "aws/client.h"
#include "aws/xml.h"
#include "base/time_text.h"
#include "crypto/json_texts.h"

namespace kvstore::aws {
namespace {

constexpr std::uint64_t kEndOfYear9999Ms = 253'402'300'800'000;
constexpr std::chrono::milliseconds kGrantLifeMax = std::chrono::hours(24);

// The children of the element at `path` below the root.
std::map<std::string, std::string> parse_xml_texts(std::string_view xml,
                                                   std::initializer_list<std::string_view> path) {
    const XmlElement root = parse_xml(xml).value_or(XmlElement());
    const XmlElement* element = &root;
    for (const std::string_view name : path) {
        const auto child = std::ranges::find(element->children, name, &XmlElement::name);
        if (child == element->children.end()) {
            return {};
        }
        element = &*child;
    }
    std::map<std::string, std::string> texts;
    for (const XmlElement& child : element->children) {
        texts.emplace(child.name, child.text);
    }
    return texts;
}

std::string advice_on_role(AwsRole::Kind kind) {
    if (kind == AwsRole::Kind::kWebIdentity) {
        return "check AWS_ROLE_ARN, the role's trust policy and AWS_WEB_IDENTITY_TOKEN_FILE";
    }
    return kind == AwsRole::Kind::kContainer
               ? "check the role of the task or pod, and the variables AWS_CONTAINER_*"
               : "check that the instance has a role and offers IMDSv2";
}

}  // namespace

Status judge_role_answer(const http::Response& answer, AwsRole::Kind kind) {
    if (answer.status == 200) {
        return {};
    }
    const std::string code = parse_xml_texts(answer.body, {"Error"})["Code"];
    const std::string told = "it returned " + describe_aws_error(answer.status, code) + "; ";
    // STS also says InvalidIdentityToken when the token's issuer was slow to answer.
    const bool may_pass = answer.status >= 500 || answer.status == 429 || code == "Throttling" ||
                          code == "IDPCommunicationError" || code == "InvalidIdentityToken";
    return may_pass ? Status(Code::kUnavailable, told + "if this persists, " + advice_on_role(kind))
                    : Status(Code::kPermissionDenied, told + advice_on_role(kind));
}

Result<RoleGrant> parse_role_grant(const http::Response& answer, AwsRole::Kind kind, WallTime now) {
    const bool is_sts = kind == AwsRole::Kind::kWebIdentity;
    auto texts =
        is_sts ? parse_xml_texts(answer.body, {"AssumeRoleWithWebIdentityResult", "Credentials"})
               : crypto::parse_json_texts(answer.body);
    const AwsCredentials found{.id = texts["AccessKeyId"],
                               .secret = texts["SecretAccessKey"],
                               .token = texts[is_sts ? "SessionToken" : "Token"]};
    const auto end_ms = parse_past_time(texts["Expiration"], kEndOfYear9999Ms);
    if (!is_aws_token(found.id) || found.secret.empty() || !is_aws_token(found.token) ||
        !end_ms.ok()) {
        return Status(Code::kUnavailable,
                      "its response lacks a valid key, token or expiry; " + advice_on_role(kind));
    }
    const WallTime start =
        http::parse_http_date(http::find_header(answer.headers, "Date").value_or("")).value_or(now);
    return RoleGrant{.credentials = found,
                     .life = std::clamp(from_unix_ms(*end_ms) - start, {}, kGrantLifeMax)};
}

}  // namespace kvstore::aws
